package store

import (
	"encoding/binary"
	"math"
	"slices"

	"choir.example/internal/data/schemas"
	"choir.example/internal/data/textvalue"
	"choir.example/internal/encoding/canon"
)

// formTexts stands for all values of a column that keeps its texts. Their number follows. Each row
// then has twice the number of its hashed n-grams, or one more than twice the bytes of its text.
const formTexts = 7

// appendTexts appends the values from:to of all rows.
func (b *Batch) appendTexts(out []byte, from, to int) []byte {
	out = binary.AppendUvarint(append(out, formTexts), uint64(to-from))
	for i := range b.Meta {
		values := b.Row(i)[from:to]
		if text := textvalue.TextOf(values); text != "" {
			out = append(binary.AppendUvarint(out, uint64(len(text))<<1|1), text...)
			continue
		}
		if end := slices.Index(values, 0); end >= 0 {
			values = values[:end]
		}
		out = binary.AppendUvarint(out, uint64(len(values))<<1)
		for _, id := range values {
			out = binary.AppendUvarint(out, uint64(id))
		}
	}
	return out
}

// readTexts is readPixels for what follows formTexts.
func (b *Batch) readTexts(r *canon.Reader, from, most int) int {
	n := int(min(r.Uint(), math.MaxInt32))
	if n < textvalue.Values || n > most || n > b.width-from {
		r.Fail("a text does not fit its rows")
		return most
	}
	for i := 0; i < b.Len() && r.Err() == nil; i++ {
		values, head := b.Row(i)[from:from+n], r.Uint()
		switch count, isText := head>>1, head&1 == 1; {
		case isText && count <= textvalue.MaxBytes:
			textvalue.PutText(values, string(r.Fixed(int(count))))
		case !isText && count <= uint64(n):
			clear(values)
			for k := range count {
				values[k] = float64(r.Uint())
			}
		default:
			r.Fail("a text is too long")
		}
	}
	return n
}

// keepsTexts reports whether some column of a schema does. The schema may be nil.
func keepsTexts(schema *schemas.Schema) bool {
	return schema != nil &&
		slices.ContainsFunc(schema.Columns, func(c schemas.Column) bool { return c.KeepsText() })
}

// withoutDigests returns a schema as a table has it. A table names an encoder only as a hint. With
// a digest it would take a vector in place of a text.
func withoutDigests(schema *schemas.Schema) *schemas.Schema {
	if !keepsTexts(schema) {
		return schema
	}
	own := *schema
	own.Columns = slices.Clone(own.Columns)
	for i := range own.Columns {
		own.Columns[i].Digest, own.Columns[i].Dim = "", 0
	}
	return &own
}

// hashedWhereNeeded says which column a job wants as texts, of which a table has only hashes.
func hashedWhereNeeded(own, job *schemas.Schema) string {
	for i := range job.Columns {
		want := &job.Columns[i]
		if want.KeepsText() && slices.ContainsFunc(own.Columns, func(c schemas.Column) bool {
			return c.Name == want.Name && c.Kind == schemas.Text && !c.KeepsText()
		}) {
			return "column " + short(want.Name) + " has only hashes of its texts; give it keep: true " +
				"with choir data schema, and import the files again"
		}
	}
	return ""
}
