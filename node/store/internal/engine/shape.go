package engine

import (
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"math"
	"slices"

	"choir.example/internal/data/schemas"
	"choir.example/internal/encoding/canon"
)

// Shape is the row layout of a schema: the position and width of each column. Each block records
// the Shape in which it was written, so columns can be added to a schema without rewriting blocks.
type Shape struct {
	ID      uint64            // hash of Shape.encoded
	encoded []byte            // serialised name and width of each column
	Columns map[string][2]int // start index and width of each column, by name
	Blank   schemas.Row       // a row in which every value is missing
	// image holds the start and end index of the image's pixels within a row. It is zero if the
	// schema has no image column.
	image [2]int
	// texts has an entry for each column that stores original text. It maps the column's start
	// index within a row to its end index.
	texts map[int]int
	// keptIDs marks the start index of each entity column that stores its ids.
	keptIDs map[int]bool
	timeAt  int // index of the time within a row, or -1
}

// shapePrefix is the prefix of the names under which a table stores its row layouts. The table
// stores every layout (Shape) that its blocks use.
const shapePrefix = "shape/"

func shapeName(id uint64) string { return fmt.Sprintf("%s%016x", shapePrefix, id) }

// ShapeOf returns the row layout of schema.
func ShapeOf(schema *schemas.Schema) *Shape {
	sh := &Shape{Columns: map[string][2]int{}, texts: map[int]int{}, keptIDs: map[int]bool{},
		timeAt: -1}
	var w canon.Writer
	for i := range schema.Columns {
		c, start := &schema.Columns[i], len(sh.Blank)
		if c.Kind == schemas.Time {
			sh.timeAt = start
		}
		switch c.Kind {
		case schemas.Text, schemas.Sequence:
			from, to := schema.Place(c.Name)
			sh.Blank = append(sh.Blank, make(schemas.Row, to-from)...)
			if c.KeepsText() {
				sh.texts[from] = to
			}
		case schemas.Image:
			from, to := schema.Place(c.Name)
			sh.Blank = append(sh.Blank, make(schemas.Row, to-from)...)
			sh.image = [2]int{from, to}
		case schemas.Key:
			from, to := schema.Place(c.Name)
			sh.Blank = append(sh.Blank, slices.Repeat(schemas.Row{math.NaN()}, to-from)...)
			sh.keptIDs[from] = c.Keep
		default:
			sh.Blank = append(sh.Blank, math.NaN())
		}
		sh.Columns[c.Name] = [2]int{start, len(sh.Blank) - start}
		w.String(c.Name)
		w.Uint(uint64(len(sh.Blank) - start))
	}
	sum := sha256.Sum256(w.Buf)
	sh.ID, sh.encoded = binary.BigEndian.Uint64(sum[:]), w.Buf
	return sh
}

// Width returns the number of values in a row.
func (sh *Shape) Width() int { return len(sh.Blank) }

// widening converts rows from an older Shape to a newer Shape.
type widening struct {
	from, to uint64      // Shape.ID of the older and of the newer layout
	places   []int       // for each value of an old row, its index in the new row
	blank    schemas.Row // a row in the newer layout with all values missing
}

// widen returns the conversion from an older Shape to the Shape sh. The arguments are the older
// Shape's id and encoding.
func (sh *Shape) widen(from uint64, encoded []byte) (widening, error) {
	w := widening{from: from, to: sh.ID, blank: sh.Blank}
	r := canon.NewReader(encoded)
	for r.More() {
		column, width := sh.Columns[r.String()], r.Uint()
		// A column must have the same width in both layouts. The exception is a column that
		// has switched from storing hashes to storing the original text. It is wider in the new
		// layout.
		_, keepsText := sh.texts[column[0]]
		keepsText = keepsText || sh.keptIDs[column[0]]
		if width == 0 || width > uint64(column[1]) || width < uint64(column[1]) && !keepsText {
			r.Fail("a stored column is not in the schema, or has a different width")
			break
		}
		for k := range int(width) {
			w.places = append(w.places, column[0]+k)
		}
	}
	w.places = slices.Clip(w.places)
	return w, r.Close()
}

// KeepsTexts reports whether any column of schema stores its original text. schema may be nil.
func KeepsTexts(schema *schemas.Schema) bool {
	return schema != nil &&
		slices.ContainsFunc(schema.Columns, func(c schemas.Column) bool { return c.KeepsText() })
}

// StoredColumns returns the names of the columns with which a block was written.
func (tx *Tx) StoredColumns(b *Block) (map[string]bool, error) {
	encoded, err := tx.Value(shapeName(b.ShapeID))
	if b.ShapeID == tx.shape.ID {
		encoded, err = tx.shape.encoded, nil
	}
	if err != nil {
		return nil, err
	}
	names := map[string]bool{}
	r := canon.NewReader(encoded)
	for r.More() {
		names[r.String()] = true
		r.Uint() // the width
	}
	return names, r.Close()
}
