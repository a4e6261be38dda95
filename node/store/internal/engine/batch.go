package engine

import (
	"slices"

	"choir.example/internal/data/records"
	"choir.example/internal/data/schemas"
)

// Meta holds the metadata of a row.
type Meta struct {
	Part    Part
	Arrived int64 // when the row was stored, in Unix seconds
	// FirstSeen is the Unix time at which the table first stored a row with the same key as this
	// row. If the row has no key, FirstSeen equals Arrived.
	FirstSeen int64
	// Hidden has one bit for each reason to hide the row, such as expiry or erasure. It is 0 for a
	// visible row. Snapshot.Read omits hidden rows.
	Hidden uint8
	// Waiting is true if the schema has a label delay and the row's outcome is not known yet. Its
	// label is then provisional or missing. Snapshot.Read omits such rows.
	Waiting bool
	// Matured is the Unix time at which the row's label first became final. It is 0 if the row was
	// stored without a label delay, or has always been waiting.
	Matured int64
	// Aliases lists the further ids under which an erasure finds the row.
	Aliases records.Aliases
	// Claim is a digest of the prediction whose feedback was for this exported row, or 0. It is set
	// only by feedback without ids, so that no other prediction takes the row.
	Claim uint64

	origin Origin // see OriginOf
	// feedbackKey is set if this row reports the true outcome of a prediction, and identifies that
	// prediction. It is zero for all other rows.
	feedbackKey FeedbackKey
}

// Batch holds the rows of one block. The zero value is ready for use. Each read reuses the Batch's
// memory, so callers must copy any rows that they keep.
type Batch struct {
	Meta []Meta // metadata of each row

	values []float64 // values of all rows, in row-major order
	width  int       // number of values per row
	place  uint64    // sequence number of the block that was read
	// blob is the id of the blob from which the rows were read. Rewriting a block gives it a new
	// blob, so this id shows whether the rows are out of date.
	blob uint64
	// removedKeys holds the feedback keys of the rows that deleteFunc removed. Tx.Rewrite drops
	// these keys from the feedback index.
	removedKeys []FeedbackKey

	plain    []byte // this field and the next are scratch buffers
	column   []float64
	widening widening // cached conversion from an older row layout to the current one
}

// Len returns the number of rows.
func (b *Batch) Len() int { return len(b.Meta) }

// Row returns row i. It is valid until the next read into b.
func (b *Batch) Row(i int) schemas.Row {
	return b.values[i*b.width : (i+1)*b.width : (i+1)*b.width]
}

// resize sets the number and width of the rows. Their contents are undefined afterwards.
func (b *Batch) resize(rows, width int) {
	b.Meta = slices.Grow(b.Meta[:0], rows)[:rows]
	b.values = slices.Grow(b.values[:0], rows*width)[:rows*width]
	b.width, b.removedKeys = width, b.removedKeys[:0]
}

// Refill empties a batch, and returns the function that adds computed rows of the given width.
func Refill(b *Batch, width int) (add func(schemas.Row, Meta)) {
	b.resize(0, width)
	return b.add
}

// add appends a copy of a row.
func (b *Batch) add(row schemas.Row, m Meta) {
	b.values, b.Meta = append(b.values, row...), append(b.Meta, m)
}

func (b *Batch) deleteFunc(del func(i int) bool) {
	kept := 0
	for i := range b.Meta {
		if del(i) {
			if answer := b.Meta[i].feedbackKey; answer != (FeedbackKey{}) {
				b.removedKeys = append(b.removedKeys, answer)
			}
			continue
		}
		if kept < i {
			copy(b.Row(kept), b.Row(i))
			b.Meta[kept] = b.Meta[i]
		}
		kept++
	}
	b.Meta, b.values = b.Meta[:kept], b.values[:kept*b.width]
}

// Rows holds all rows of one block, including hidden rows. The caller may edit the rows and store
// the result with Tx.Rewrite or Tx.Hide. Batch is part of the public API, so the editing methods
// are defined on this separate type to keep them internal.
type Rows struct{ Batch }

// takeRows returns empty Rows, which the caller may put back into db.spareRows.
func (db *DB) takeRows() *Rows {
	r, ok := db.spareRows.Get().(*Rows)
	if !ok {
		return new(Rows)
	}
	r.resize(0, 0)
	r.place, r.blob = 0, 0
	return r
}

// Place returns the sequence number of the block that was read, or 0 before the first read.
func (r *Rows) Place() uint64 { return r.place }

// Values returns the values of all rows in row-major order.
func (r *Rows) Values() []float64 { return r.values }

// StoredSize returns the size of the encoded block in bytes.
func (r *Rows) StoredSize() int { return len(r.plain) }

// DeleteFunc removes the rows for which del returns true, preserving the order of the remaining
// rows. It calls del once for each row, in order. del may read row i, but not earlier rows.
func (r *Rows) DeleteFunc(del func(i int) bool) { r.deleteFunc(del) }

// FeedbackKey returns the feedback key of row i, or the zero value if the row is not feedback.
func (r *Rows) FeedbackKey(i int) FeedbackKey { return r.Meta[i].feedbackKey }
