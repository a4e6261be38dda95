package examples

import (
	"fmt"
	"reflect"
	"slices"
	"strings"
	"testing"

	"choir.example/fedavg"
	"choir.example/internal/data/schemas"
	"choir.example/internal/job/family"
	"choir.example/model"
	"choir.example/model/task"
	"choir.example/node/internal/nodetest"
	"choir.example/node/internal/storetest"
	"choir.example/node/store"
)

// wideTable has several chunks of rows in both splits. The bins of n and price fit in a byte, but
// those of its 300 towns do not.
func wideTable(t *testing.T) *store.Store {
	towns := make([]string, 300)
	for i := range towns {
		towns[i] = fmt.Sprintf(`"t%d"`, i)
	}
	s := storetest.Open(t, t.TempDir())
	check(t, s.SetSchema(nodetest.ParseSchema(t, `{"name":"wide","unit":"row","label":"y","columns":[
		{"name":"n","kind":"numeric","max":1e6},{"name":"price","kind":"numeric","max":9},
		{"name":"town","kind":"category","categories":[`+strings.Join(towns, ",")+`]},
		{"name":"y","kind":"boolean"}]}`)))
	for part, n := range map[store.Part]int{store.Train: 17_000, store.Validation: 9_000} {
		csv := []byte("n,price,town,y\n")
		for row := range n {
			town := row % 300
			csv = fmt.Appendf(csv, "%d,%d,t%d,%t\n", row, row%9, town, town > 270 || row%9 == 1)
		}
		storetest.Import(t, s, part, string(csv))
	}
	return s
}

// Packed examples give the updates and evaluations of the whole matrix. They stay within the
// memory limit, and never outlive a change of the table.
func TestTreesPackWhatDoesNotFitAsAMatrix(t *testing.T) {
	const room = 700_000
	l := lessonOf(t, wideTable(t),
		fedavg.Settings{Architecture: model.Architecture{Name: "trees", Depth: 2, Trees: 20}})
	measured, err := task.OfModel(&model.Model{Network: l.Network, Schema: l.Schema, Statistics: l.stats})
	check(t, err)
	p := poolOf(room)
	for round := uint64(1); round <= 8; round++ {
		switch round {
		case 4:
			storetest.Import(t, l.table, store.Train, "n,price,town,y\n1,1,t299,false\n")
		case 6:
			_, err := l.table.Delete(l.table.List()[2].ID)
			check(t, err)
		}
		w := l.work(p, round)
		// New rows are streamed for a round, whereas an erasure starts from scratch.
		if _, isPacked := w.Source.(*packed); isPacked != (round != 4) {
			t.Errorf("round %d: the source is %T", round, w.Source)
		}
		u := l.update(w)
		if !reflect.DeepEqual(u, l.update(l.work(nil, round))) {
			t.Fatalf("round %d: another update, from %T", round, w.Source)
		}
		l.advance(u, round)

		r, predictor := l.reader(p), family.Of(l.Network.Family()).Predictor(l.params)
		got, err := r.Evaluate(l.stats, measured, predictor, l.Network.Outputs())
		check(t, err)
		want := task.EvaluateByBatch(measured, predictor, l.Network.Outputs(), l.stats,
			l.rows(store.Validation))
		if !reflect.DeepEqual(got, want) {
			t.Fatalf("round %d: got %v, want %v", round, got, want)
		}
		if r.cache.sets[store.Validation].packed == nil || family.LoadCache(&r.cache.predictions) == nil {
			t.Errorf("round %d: the validation rows are not packed, or their outputs not cached", round)
		}
		if p.Bytes() > room/8*7 {
			t.Errorf("round %d: %d bytes are cached", round, p.Bytes())
		}
	}
}

func TestASampleHasItsHistoryFeatures(t *testing.T) {
	own := nodetest.Payments(t)
	table, csv := storetest.Open(t, t.TempDir()), "n,customer,at,y,terminal\n"
	check(t, table.SetSchema(own))
	for n := range 100 {
		csv += fmt.Sprintf("%d,c%d,2024-01-%02d,%t,t%d\n", n, n%5, 1+n/5, n%3 == 0, n%2)
	}
	storetest.Import(t, table, store.Train, csv)
	r, err := poolOf(plenty).Round(table, own.WithoutKeys())
	check(t, err)
	defer r.Close()

	seen, asked := 0, 0
	sample, err := r.Sample(store.Train, func(rows []schemas.Row) { seen += len(rows) },
		func() bool { asked++; return asked > 90 })
	check(t, err)
	var all []schemas.Row
	check(t, r.Each(store.Train, func(rows []schemas.Row) error {
		for _, row := range rows {
			all = append(all, slices.Clone(row))
		}
		return nil
	}))
	if got, want := fmt.Sprint(sample), fmt.Sprint(all[90:]); seen != 100 || got != want {
		t.Errorf("saw %d rows, and sampled\n%s\nwant\n%s", seen, got, want)
	}
}
