package ingest

import (
	"encoding/binary"
	"slices"

	"choir.example/internal/data/records"
	"choir.example/internal/data/schemas"
	"choir.example/node/store/internal/engine"
)

// absentSets records which columns each incoming row lacks. When an incoming row replaces a stored
// row, the stored values of those columns are kept. Each distinct set of absent columns gets a
// number, and 0 means that no column is absent. All rows of a CSV file have the same set, while
// each JSON object may have its own.
type absentSets struct {
	shape   *engine.Shape
	schema  *schemas.Schema
	numbers map[string]uint16
	// sets[n-1] lists the absent columns that have set number n. Each column is given as its offset
	// and width within a row.
	sets [][][2]int
	name []byte // a scratch buffer
}

// maxAbsentSets limits the number of distinct sets of absent columns, to bound memory use. Once the
// limit is reached, a row with a new combination of absent columns gets a fallback set that
// contains all columns. No missing value in such a row overwrites a stored value.
const maxAbsentSets = 1024

// number returns the number that identifies the given set of absent columns. It assigns a new
// number if the set has not been seen before.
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

// fill completes an incoming row that replaces a stored row. It copies the stored value of each
// column that the incoming row lacks. `number` identifies the set of those columns.
func (a *absentSets) fill(number uint16, row, stored schemas.Row) {
	if number == 0 {
		return
	}
	for _, at := range a.sets[number-1] {
		from, to := at[0], at[0]+at[1]
		if slices.EqualFunc(row[from:to], a.shape.Blank[from:to], records.SameValue) {
			copy(row[from:to], stored[from:to])
		}
	}
}
