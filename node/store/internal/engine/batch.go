package engine

import (
	"slices"

	"choir.example/internal/data/schemas"
)

// Meta is what the store knows about a row, apart from its values.
type Meta struct {
	Part      Part
	Arrived   int64 // when the store got the row, in seconds since 1970
	FirstSeen int64 // when it first got a row with this key; without a key, Arrived
	Hidden    uint8 // a bit for each reason to hide the row; a Snapshot shows no such row

	feedbackKey FeedbackKey // zero unless the row is feedback
}

// Batch holds the rows of one block. The zero value is ready for use. A read reuses its memory, so
// callers copy the rows that they keep.
type Batch struct {
	Meta []Meta // one for each row

	values      []float64     // row after row
	width       int           // values in a row
	place       uint64        // of the block that was read
	blob        uint64        // that block's version
	removedKeys []FeedbackKey // of the rows that deleteFunc has removed

	plain    []byte // buffers
	column   []float64
	widening widening // the last one that was needed
}

// Len returns the number of rows.
func (b *Batch) Len() int { return len(b.Meta) }

// Row returns row i. It is valid until the next read into b.
func (b *Batch) Row(i int) schemas.Row {
	return b.values[i*b.width : (i+1)*b.width : (i+1)*b.width]
}

// resize makes room for rows, whose contents are then undefined.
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

// Rows is a Batch that was read with its hidden rows. The caller may edit it, and store the result
// with Tx.Rewrite or Tx.Hide. It is a type of its own because Batch is public.
type Rows struct{ Batch }

// Place returns the place of the block that was read, 0 before the first read.
func (r *Rows) Place() uint64 { return r.place }

// Values returns the values of all rows, row after row.
func (r *Rows) Values() []float64 { return r.values }

// StoredSize returns the size of the encoded block in bytes.
func (r *Rows) StoredSize() int { return len(r.plain) }

// DeleteFunc removes the rows for which del returns true, and keeps the order of the others. It
// calls del once for each row, in order; del may look at row i and at no earlier one.
func (r *Rows) DeleteFunc(del func(i int) bool) { r.deleteFunc(del) }

// FeedbackKey returns the key of row i, which is zero unless the row is feedback.
func (r *Rows) FeedbackKey(i int) FeedbackKey { return r.Meta[i].feedbackKey }
