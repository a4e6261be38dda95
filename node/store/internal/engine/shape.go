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

// Shape says where the rows of a schema have each column. A block names the shape in which it was
// written, so a schema can gain columns without a rewrite.
type Shape struct {
	ID      uint64            // a hash of encoded
	encoded []byte            // name and width of each column
	Columns map[string][2]int // start and width, by name
	Blank   schemas.Row       // a row whose values are all missing
	image   [2]int            // start and end of the packed pixels; zero if there are none
	texts   map[int]int       // the end of each column that keeps texts, by its start
}

// shapePrefix starts the names of the values that hold shapes.
const shapePrefix = "shape/"

func shapeName(id uint64) string { return fmt.Sprintf("%s%016x", shapePrefix, id) }

// ShapeOf returns the shape of the rows of a schema.
func ShapeOf(schema *schemas.Schema) *Shape {
	sh := &Shape{Columns: map[string][2]int{}, texts: map[int]int{}}
	var w canon.Writer
	for i := range schema.Columns {
		c, start := &schema.Columns[i], len(sh.Blank)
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
			sh.Blank = append(sh.Blank, math.NaN(), math.NaN())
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

// widening puts the values of an older shape into rows of a newer one.
type widening struct {
	from, to uint64      // ids of the shapes
	places   []int       // for each older value, its index in the newer row
	blank    schemas.Row // of the newer shape
}

// widen returns the widening from an older shape, given with its encoding.
func (sh *Shape) widen(from uint64, encoded []byte) (widening, error) {
	w := widening{from: from, to: sh.ID, blank: sh.Blank}
	r := canon.NewReader(encoded)
	for r.More() {
		column, width := sh.Columns[r.String()], r.Uint()
		_, keepsText := sh.texts[column[0]] // it was narrower while it held only hashes
		if width == 0 || width > uint64(column[1]) || width < uint64(column[1]) && !keepsText {
			r.Fail("a column is gone or has another width")
			break
		}
		for k := range int(width) {
			w.places = append(w.places, column[0]+k)
		}
	}
	w.places = slices.Clip(w.places)
	return w, r.Close()
}

// KeepsTexts reports whether some column of a schema does. The schema may be nil.
func KeepsTexts(schema *schemas.Schema) bool {
	return schema != nil &&
		slices.ContainsFunc(schema.Columns, func(c schemas.Column) bool { return c.KeepsText() })
}
