package examples

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"choir.example/fedavg"
	"choir.example/internal/data/schemas"
	"choir.example/model"
	"choir.example/model/task"
	"choir.example/node/internal/nodetest"
	"choir.example/node/internal/storetest"
	"choir.example/node/store"
)

// returns is a table for trees whose rows are gathered by owner, because it has a sequence.
func returns(t *testing.T) *store.Store {
	s, rng := storetest.Open(t, t.TempDir()), rand.New(rand.NewPCG(3, 3))
	check(t, s.SetSchema(nodetest.ParseSchema(t, `{"name":"returns","unit":"row","label":"y",
		"columns":[{"name":"user","kind":"id","min":1,"max":1000,"owner":true,"required":true},
		{"name":"at","kind":"time","required":true},{"name":"item","kind":"id","min":1,"max":40},
		{"name":"before","kind":"sequence","of":"item","by":"user","length":3,"max":40},
		{"name":"price","kind":"numeric","max":9},{"name":"y","kind":"boolean"}]}`)))
	for _, part := range []store.Part{store.Train, store.Validation} {
		csv := []byte("user,at,item,price,y\n")
		for range 400 {
			csv = fmt.Appendf(csv, "%d,%d,%d,%d,%d\n", 1+rng.IntN(200), 1_700_000_000+rng.IntN(5000),
				1+rng.IntN(40), rng.IntN(9), rng.IntN(2))
		}
		storetest.Import(t, s, part, string(csv))
	}
	return s
}

// Local training relies on this order to assign examples to folds.
func TestValidationExamplesKeepTheOrderOfTheirRows(t *testing.T) {
	for _, table := range []*store.Store{sales(t, 300, 600), returns(t)} {
		l := lessonOf(t, table,
			fedavg.Settings{Architecture: model.Architecture{Name: "trees", Depth: 2, Trees: 20}})
		for room := int64(20_000); room < 1_000_000; room += room / 2 { // streamed, packed, a matrix
			r := l.reader(poolOf(room))
			var got, want []float32
			check(t, r.Validation(func(rows []schemas.Row, _ [][]int32) {
				_, y := l.stats.Matrix(rows)
				want = append(want, y...)
			}))
			check(t, r.ValidationExamples(l.stats, nil, l.Network.Outputs(),
				func(_ task.Predictor, _, y []float32, _ [][]int32) { got = append(got, y...) }))
			if len(want) == 0 || !slices.Equal(got, want) {
				t.Errorf("%s in %d bytes: the examples are in another order", l.Schema.Name, room)
			}
		}
	}
}
