package ingest

import (
	"encoding/binary"
	"math"
	"slices"

	"choir.example/internal/data/schemas"
	"choir.example/node/store/internal/engine"
)

// absentSets assigns a number to each set of columns that incoming rows lack, so that a replaced
// row can keep its stored values in those columns. A CSV file has one such set, while each JSON
// object may have its own. Number 0 is the empty set.
type absentSets struct {
	shape   *engine.Shape
	schema  *schemas.Schema
	numbers map[string]uint16
	sets    [][][2]int // indexed by number-1: offset and width of each column in a row
	name    []byte     // name and row are scratch buffers
	row     schemas.Row
}

// maxAbsentSets limits the number of sets, and thereby memory use. Once the limit is reached,
// further rows share the last set, which contains all columns. Such a row keeps the stored value
// wherever its own value is missing.
const maxAbsentSets = 1024

// number returns the number of a set of columns, assigning a new number if necessary.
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

// without returns a stored row with the columns of a set cleared, as if they were absent. The
// result is valid until the next call.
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

// fill copies the stored values of the absent columns into an incoming row.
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
