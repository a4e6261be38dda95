package store

import (
	"time"
)

// Revision returns the store's Revision at the time of the snapshot.
func (sn *Snapshot) Revision() uint64 { return sn.state.Revision }

// Count returns the number of rows in a part.
func (sn *Snapshot) Count(part Part) int { return sn.state.Count(part) }

// Blocks returns the number of blocks. Their rows are in the order of Store.Rows.
func (sn *Snapshot) Blocks() int { return len(sn.state.Blocks) }

// Version returns the version of block i.
func (sn *Snapshot) Version(i int) BlockVersion {
	b := sn.state.InOrder()[i]
	return BlockVersion{b.Place, b.body.id, b.hidden}
}

// CountIn returns how many rows of block i are in a part.
func (sn *Snapshot) CountIn(i int, part Part) int {
	if CheckPart(part) != nil {
		return 0
	}
	return int(sn.state.InOrder()[i].counts[part.code()])
}

// IsFeedback reports whether block i belongs to the import FeedbackID. Readers ask for each row.
func (sn *Snapshot) IsFeedback(i int) bool {
	blocks := sn.state.InOrder()
	return blocks[i].ImportID == sn.state.feedbackID
}

// Now returns the time that a row gets as Meta.Arrived if it arrives now.
func (sn *Snapshot) Now() time.Time { return sn.db.now() }
