package ingest

import (
	"encoding/binary"
	"math"
	"slices"

	"choir.example/internal/data/schemas"
	"choir.example/node/store/internal/engine"
)

// absentSets numbers the sets of columns that arriving rows do not have, because a replaced row
// keeps its values there. A CSV file has one set; each JSON object may have its own. 0 is the empty
// set.
type absentSets struct {
	shape   *engine.Shape
	schema  *schemas.Schema
	numbers map[string]uint16
	sets    [][][2]int // by number, from 1: start and width of each column in a row
	name    []byte     // buffers
	row     schemas.Row
}

// maxAbsentSets bounds memory. The last set has all columns, and stands for any further one: such a
// row keeps every stored value that it lacks.
const maxAbsentSets = 1024

// number returns the number of a set of columns.
func (a *absentSets) number(columns []int) uint16 {
	if len(columns) == 0 {
		return 0
	}
	a.name = a.name[:0]
	for _, k := range columns {
		a.name = binary.AppendUvarint(a.name, uint64(k))
	}
	if n, known := a.numbers[string(a.name)]; known {
		return n
	}
	if len(a.sets) == maxAbsentSets {
		return maxAbsentSets
	}
	var set [][2]int
	for k := range a.schema.Columns {
		if len(a.sets) == maxAbsentSets-1 || slices.Contains(columns, k) {
			set = append(set, a.shape.Columns[a.schema.Columns[k].Name])
		}
	}
	if a.numbers == nil {
		a.numbers = map[string]uint16{}
	}
	a.sets = append(a.sets, set)
	a.numbers[string(a.name)] = uint16(len(a.sets))
	return uint16(len(a.sets))
}

// without returns a stored row as it would arrive without a set. It is valid until the next call.
func (a *absentSets) without(number uint16, stored schemas.Row) schemas.Row {
	if number == 0 {
		return stored
	}
	a.row = append(a.row[:0], stored...)
	for _, at := range a.sets[number-1] {
		copy(a.row[at[0]:at[0]+at[1]], a.shape.Blank[at[0]:])
	}
	return a.row
}

// fill gives an arriving row the stored values of the columns that it does not have.
func (a *absentSets) fill(number uint16, row, stored schemas.Row) {
	if number == 0 {
		return
	}
	for _, at := range a.sets[number-1] {
		from, to := at[0], at[0]+at[1]
		if slices.EqualFunc(row[from:to], a.shape.Blank[from:to], sameValue) {
			copy(row[from:to], stored[from:to])
		}
	}
}

func sameValue(x, y float64) bool { return x == y || math.IsNaN(x) && math.IsNaN(y) }
