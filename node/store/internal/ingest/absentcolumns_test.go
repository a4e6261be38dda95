package ingest

import (
	"fmt"
	"slices"
	"testing"

	"choir.example/internal/data/schemas"
	"choir.example/node/store/internal/engine"
)

func TestSetsOfAbsentColumnsAreBounded(t *testing.T) {
	var more []schemas.Column
	for i := range 11 {
		more = append(more, schemas.Column{Name: fmt.Sprint("c", i), Kind: schemas.Numeric, Max: 9})
	}
	schema := growingTable(t, more...).Schema()
	a := &absentSets{shape: engine.ShapeOf(schema), schema: schema}
	for bits := 1; bits < 1<<11; bits++ {
		stored := slices.Repeat(schemas.Row{1}, schema.Values())
		row, want := slices.Repeat(schemas.Row{2}, len(stored)), slices.Repeat(schemas.Row{2},
			len(stored))
		var columns []int
		for k := range 11 {
			if bits>>k&1 != 0 {
				columns, row[k], want[k] = append(columns, k), a.shape.Blank[k], 1
			}
		}
		a.fill(a.number(columns), row, stored)
		if !slices.Equal(row, want) || len(a.sets) > maxAbsentSets {
			t.Fatalf("without %v: %v; %d sets", columns, row, len(a.sets))
		}
	}
}
