package engine

import (
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"strconv"

	"choir.example/internal/encoding/canon"
)

// Block describes a group of rows from one import. A table's directory lists all of its Blocks. A
// Block is immutable: changing its rows creates a new Block with the same sequence number
// (Block.Place).
type Block struct {
	// Place is the block's sequence number. It identifies the block for as long as the block has
	// rows, even across a backup and restore. The blocks of an import are ordered by Place.
	Place    uint64
	ImportID string // id of the import to which the rows belong
	body     blob
	ShapeID  uint64

	size    int32    // number of rows
	counts  [3]int32 // number of visible rows in each split, indexed by Part.code
	waiting int32    // number of visible rows that wait for their outcome; not included in counts
	hidden  int32    // number of hidden rows
	// marks records which rows are hidden and why. It is the run-length encoding of each row's
	// Meta.Hidden, and is nil if no row is hidden.
	marks []byte
	// hintSum is a checksum of the prediction identifiers (FeedbackKey) in the block's rows, or 0
	// if there are none. It is used to detect an outdated feedback index; see DB.hintDrift.
	hintSum uint64
	// origins is the run-length encoding of each row's Origin, and is nil if all rows have the zero
	// Origin. It is kept here, so that a file that repeats rows does not rewrite them.
	origins []byte
	times   TimeRange
}

// Len returns the number of rows, including hidden rows.
func (b *Block) Len() int { return int(b.size) }

// summarize sets the block's summary fields from the metadata of its rows. These fields are the row
// counts, the record of which rows are hidden, and the checksum of the feedback keys.
func (b *Block) summarize(meta []Meta) {
	b.size, b.counts, b.hidden, b.hintSum = int32(len(meta)), [3]int32{}, 0, 0
	b.marks, b.waiting = marksOf(meta), 0
	b.origins = originsOf(meta)
	for i := range meta {
		m := &meta[i]
		code := m.Part.code()
		switch {
		case m.Hidden != 0:
			b.hidden++
		case code < 0 || code >= len(b.counts):
		case m.Waiting:
			b.waiting++
		default:
			b.counts[code]++
		}
		if m.feedbackKey != (FeedbackKey{}) {
			b.hintSum += hintSum(m.feedbackKey, b.Place)
		}
	}
}

// Visible returns the number of rows that are assigned to a split and are not hidden.
func (b *Block) Visible() int { return int(b.counts[0] + b.counts[1] + b.counts[2] + b.waiting) }

// Waiting returns the number of visible rows that wait for their outcome.
func (b *Block) Waiting() int { return int(b.waiting) }

// CountIn returns the number of visible rows in a split that are not waiting. It returns 0 if the
// split is unknown.
func (b *Block) CountIn(part Part) int {
	if CheckPart(part) != nil {
		return 0
	}
	return int(b.counts[part.code()])
}

// AllAssigned reports whether all rows, apart from hidden ones, are assigned to a split. Commit
// rejects a block that has unassigned rows.
func (b *Block) AllAssigned() bool { return b.Visible()+int(b.hidden) == b.Len() }

// marksOf run-length encodes the Hidden field of the rows. A final run of visible rows is omitted,
// so appending visible rows does not change the result.
func marksOf(meta []Meta) (marks []byte) {
	for start, end := 0, 0; start < len(meta); start = end {
		for end < len(meta) && meta[end].Hidden == meta[start].Hidden {
			end++
		}
		if end < len(meta) || meta[start].Hidden != 0 {
			marks = append(binary.AppendUvarint(marks, uint64(end-start)), meta[start].Hidden)
		}
	}
	return marks
}

// applyMarks decodes the result of marksOf into the Hidden fields of meta.
func applyMarks(marks []byte, meta []Meta) error {
	r := canon.NewReader(marks)
	for r.More() {
		n, mark := r.Uint(), r.Fixed(1)
		if r.Err() != nil || n > uint64(len(meta)) {
			r.Fail("the list of hidden rows covers more rows than the block has")
			break
		}
		for i := range meta[:n] {
			meta[i].Hidden = mark[0]
		}
		meta = meta[n:]
	}
	return r.Close()
}

func (b *Block) slot() string  { return numberedSlot(slotBlock, b.Place) }
func (b *Block) content() blob { return b.body }

func (b *Block) encode() []byte {
	var w canon.Writer
	w.String(b.ImportID)
	b.body.encode(&w)
	w.Uint(b.ShapeID)
	for _, n := range []int32{b.size, b.counts[0], b.counts[1], b.counts[2], b.hidden} {
		w.Uint(uint64(n))
	}
	w.Bytes(b.marks)
	w.Uint(b.hintSum)
	w.Uint(uint64(b.waiting))
	w.Bytes(b.origins)
	b.times.encode(&w)
	return w.Buf
}

func decodeBlock(place uint64, plain []byte) (*Block, error) {
	r := canon.NewReader(plain)
	b := &Block{Place: place, ImportID: r.String(), body: decodeBlob(r), ShapeID: r.Uint()}
	for _, n := range []*int32{&b.size, &b.counts[0], &b.counts[1], &b.counts[2], &b.hidden} {
		*n = int32(r.Uint())
	}
	b.marks = append(b.marks, r.Bytes()...)
	b.hintSum = r.Uint()
	if r.More() {
		b.waiting = int32(r.Uint())
	}
	if r.More() {
		b.origins = append(b.origins, r.Bytes()...)
		b.times = decodeTimeRange(r)
	}
	return b, r.Close()
}

// HasHidden reports whether some rows are hidden.
func (b *Block) HasHidden() bool { return b.hidden > 0 }

// BlockVersion identifies the contents of a block at one point in time. If two versions are equal,
// the block had the same visible rows both times. This is guaranteed only if the store stayed open
// and no rows were erased in between.
type BlockVersion struct {
	Place uint64 // the block's sequence number; stays the same when the rows change

	blob   uint64
	hidden int32
}

// Version returns the version of the block.
func (b *Block) Version() BlockVersion { return BlockVersion{b.Place, b.body.id, b.hidden} }

// DerivedVersion returns the version of a block whose rows are computed instead of stored.
func DerivedVersion(place, revision uint64) BlockVersion { return BlockVersion{place, revision, 0} }

// VersionTag returns a string that changes when the block's rows change, or when different rows are
// hidden.
func (b *Block) VersionTag() string {
	if b.hidden == 0 {
		return strconv.FormatUint(b.body.id, 10)
	}
	sum := sha256.Sum256(b.marks)
	return fmt.Sprintf("%d.%x", b.body.id, sum[:4])
}
