package store

import (
	"context"
	"time"

	"choir.example/internal/data/schemas"
	"choir.example/internal/textencoder/vectorcache"
	"choir.example/node/store/internal/engine"
	"choir.example/node/store/internal/table"
	"choir.example/privacy/seal"
)

// Snapshot is the rows of a store at one moment, as a list of blocks. Rows that are added or
// replaced later do not change it; destroying or hiding rows ends it with ErrErased. It reads each
// block in a transaction of its own, so it can stay open for hours. It is safe for concurrent use.
//
// Its rows are in terms of Schema, and their histories are not gathered.
type Snapshot struct {
	base  *engine.Snapshot
	table *table.Table
}

// Snapshot returns the store's present rows. It reads nothing. The caller must close it: until
// then, replaced rows keep their disk space.
func (s *Store) Snapshot() *Snapshot { return &Snapshot{s.table.Snapshot(), s.table} }

// Close ends the snapshot. Further calls do nothing.
func (sn *Snapshot) Close() { sn.base.Close() }

// Err returns ErrErased once rows were destroyed or hidden after the snapshot was taken, and
// another error once the store is closed. Close does not affect it.
func (sn *Snapshot) Err() error { return sn.base.Err() }

// Erased is like Err, but expiry does not count: it reports whether rows were erased or deleted
// after the snapshot was taken, or the store was closed or dropped.
func (sn *Snapshot) Erased() bool { return sn.base.Erased() }

// AfterErase calls f in a goroutine of its own as soon as Err is not nil, also after Close. Whoever
// keeps copies of rows drops them then. stop is that of context.AfterFunc.
func (sn *Snapshot) AfterErase(f func()) (stop func() bool) { return sn.base.AfterErase(f) }

// Box returns a key for what is derived from the snapshot's rows and kept outside the store. The
// key goes with the first row that is destroyed, and with the table. purpose tells such keys apart.
func (sn *Snapshot) Box(purpose string) (box *seal.Box, err error) { return sn.base.Box(purpose) }

// Now returns the time that a row gets as Meta.Arrived if it arrives now.
func (sn *Snapshot) Now() time.Time { return sn.table.Now() }

// Schema returns the schema of the rows, nil if the store had none. Callers must not change it.
func (sn *Snapshot) Schema() *schemas.Schema { return sn.base.State().Schema }

// Revision returns the store's Revision at the time of the snapshot.
func (sn *Snapshot) Revision() uint64 { return sn.base.State().Revision }

// Count returns the number of rows in a part.
func (sn *Snapshot) Count(part Part) int { return sn.base.State().Count(part) }

// Blocks returns the number of blocks. Their rows are in the order of Store.Rows.
func (sn *Snapshot) Blocks() int { return len(sn.base.State().Blocks) }

// Version returns the version of block i.
func (sn *Snapshot) Version(i int) BlockVersion { return sn.block(i).Version() }

// CountIn returns how many rows of block i are in a part.
func (sn *Snapshot) CountIn(i int, part Part) int { return sn.block(i).CountIn(part) }

// IsFeedback reports whether block i belongs to the import FeedbackID. Readers ask for each row.
func (sn *Snapshot) IsFeedback(i int) bool { return sn.base.State().IsFeedback(i) }

// Read reads the rows of block i, of all parts. There are at most 1,024, and there may be none.
func (sn *Snapshot) Read(i int, into *Batch) error { return sn.base.Read(i, into) }

// Scan calls each for every row, in order, until it returns an error. Both arguments are valid only
// during the call.
func (sn *Snapshot) Scan(each func(row schemas.Row, m *Meta) error) error {
	return sn.base.Scan(each)
}

// CheckStableSplit returns ErrUnstableSplit if a private job cannot use the table.
func (sn *Snapshot) CheckStableSplit() error { return table.CheckStableSplit(sn.base.State()) }

// TrainsPrivately reports whether a private job trains on block i. It leaves out held rows.
func (sn *Snapshot) TrainsPrivately(i int) bool {
	return table.TrainsPrivately(sn.base.State(), sn.block(i))
}

// Unencoded returns the blocks whose vectors are not up to date, and what that means in rows.
func (sn *Snapshot) Unencoded(e vectorcache.Encoding) (blocks []int, p vectorcache.Progress) {
	return table.Unencoded(sn.base.State(), e)
}

// Vectors returns the vectors that the store has now for the place of block i, also those that were
// saved after the snapshot. Damaged ones are missing. whole says that there is nothing to save.
func (sn *Snapshot) Vectors(i int, e vectorcache.Encoding) (_ vectorcache.Block, whole bool) {
	return sn.table.Vectors(sn.block(i), e)
}

// SaveVectors adds vectors to those of block i. It stores only those whose texts the block still
// has, and none of an encoding that the table does not list.
func (sn *Snapshot) SaveVectors(
	ctx context.Context, i int, e vectorcache.Encoding, more vectorcache.Block,
) error {
	return sn.table.SaveVectors(ctx, sn.block(i).Place, e, more)
}

func (sn *Snapshot) block(i int) *engine.Block { return sn.base.State().InOrder()[i] }
