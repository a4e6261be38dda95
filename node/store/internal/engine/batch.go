package engine

import (
	"slices"

	"choir.example/internal/data/schemas"
)

// Meta holds the metadata of a row.
type Meta struct {
	Part      Part
	Arrived   int64 // when the row was stored, in Unix seconds
	FirstSeen int64 // when a row with this key was first stored; Arrived if there is no key
	Hidden    uint8 // bit set of reasons for hiding the row; a Snapshot omits hidden rows

	feedbackKey FeedbackKey // zero unless the row is feedback
}

// Batch holds the rows of one block. The zero value is ready for use. Each read reuses the Batch's
// memory, so callers must copy any rows that they keep.
type Batch struct {
	Meta []Meta // metadata of each row

	values      []float64     // in row-major order
	width       int           // number of values per row
	place       uint64        // Block.Place of the block that was read
	blob        uint64        // blob id of that block, which identifies its version
	removedKeys []FeedbackKey // feedback keys of the rows that deleteFunc removed

	plain    []byte // plain and column are scratch buffers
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

// Rows is a Batch that includes hidden rows. The caller may edit it and store the result with
// Tx.Rewrite or Tx.Hide. It is a separate type to keep these methods out of the public API, which
// includes Batch.
type Rows struct{ Batch }

// Place returns the Block.Place of the block that was read, or 0 before the first read.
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
