package node

import (
	"fmt"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"choir.example/internal/basket"
	"choir.example/internal/data/schemas"
	"choir.example/internal/eval/livequality"
	"choir.example/internal/eval/nodesample"
	"choir.example/internal/eval/review"
	"choir.example/model"
	"choir.example/node/internal/acceptance"
	"choir.example/node/internal/examples"
	"choir.example/node/internal/fedtest"
	"choir.example/node/internal/nodetest"
	"choir.example/node/internal/storetest"
	"choir.example/node/store"
)

func TestTestSplitOfBaskets(t *testing.T) {
	withGrocer(t, nil, func(t *testing.T, g *grocer) {
		sample := func() nodesample.Header {
			return fedtest.Must(g.comparisonSample(t.Context(), "item", nil))
		}
		if h := sample(); len(h.Served) > 0 {
			t.Errorf("%d test baskets without a test split", len(h.Served))
		}
		m, schema := g.trained(100), g.schema(200)
		schema.TestSplit = true
		if err := g.Store().SetSchema(schema); err != nil {
			t.Fatal(err)
		}
		if !slices.Equal(g.trained(100).Params, m.Params) {
			t.Error("the test split changed the training baskets")
		}
		rows := fedtest.Must(g.evaluator.RowsFor(m.Schema, acceptance.Basis{}))
		defer rows.Close()
		log := fedtest.Must(rows.Purchases(m.Schema))
		validation, h := g.evaluator.Recommender(m, log, acceptance.Basis{}).Validate(), sample()
		// The release was trained on this node alone, so it equals the local model.
		if len(h.Served) < 15 || len(h.Served)+len(validation) != 60 || !slices.Equal(h.Served, h.Local) {
			t.Errorf("%d validation baskets, and %+v against %+v", len(validation), h.Served, h.Local)
		}
		for _, v := range validation {
			if slices.ContainsFunc(h.Served,
				func(o basket.Outcome) bool { return o.Customer == v.Customer }) {
				t.Fatal("a customer has both validation and test baskets")
			}
		}
		late := fedtest.Must(g.evaluator.Sample(t.Context(), m, examples.Mark{},
			livequality.Record{}, nil))
		if !slices.Equal(late.Local, h.Local) {
			t.Error("a node whose rows arrived after the release has another local model")
		}
		time.Sleep(time.Minute)
		g.sell(40, byTaste)
		if n := len(sample().Served); n != len(h.Served)+40 {
			t.Errorf("%d test baskets after 40 were added to %d", n, len(h.Served))
		}
	})
}

func TestTestRowsAreUnseen(t *testing.T) {
	withGrocer(t, nil, func(t *testing.T, g *grocer) {
		schema := nodetest.ParseSchema(t, `{"name":"t","unit":"row","label":"y","columns":[
			{"name":"line","kind":"numeric","max":99},{"name":"order","kind":"key","group":true},
			{"name":"y","kind":"boolean"}]}`)
		table := storetest.Open(t, t.TempDir())
		if err := table.SetSchema(schema); err != nil {
			t.Fatal(err)
		}
		// Line 10n+k belongs to order n.
		add := func(part store.Part, lines ...int) *examples.Reader {
			csv := []string{"line,order,y"}
			for _, line := range lines {
				csv = append(csv, fmt.Sprintf("%d,o%d,%d", line, line/10, line%2))
			}
			storetest.Import(t, table, part, strings.Join(csv, "\n"))
			r := fedtest.Must(g.evaluator.Examples.Background(table, schema))
			t.Cleanup(r.Close)
			return r
		}
		add(store.Train, 10, 20)
		release := fedtest.Must(add(store.Validation, 30).LastArrival())
		add(store.Train, 21, 50)
		r := add(store.Held, 11, 31, 40)
		var got [2][]float64
		into := func(i int) func([]schemas.Row, [][]int32) error {
			return func(rows []schemas.Row, _ [][]int32) error {
				for _, row := range rows {
					got[i] = append(got[i], row[0])
				}
				return nil
			}
		}
		for held, want := range map[bool][2][]float64{true: {{10, 20, 21, 50}, {40}},
			false: {{10, 20}, {50}}} {
			got = [2][]float64{}
			u := examples.Unseen{Held: held, Release: release}
			fedtest.Must(r.Seen(u, store.Train, 100, into(0)))
			if _, err := r.Test(u, 100, into(1)); err != nil || !reflect.DeepEqual(got, want) {
				t.Errorf("held %v: training and test rows %v (%v), want %v", held, got, err, want)
			}
		}
		// Recurring jobs and the node's own check evaluate the newest rows, which here are test rows.
		got = [2][]float64{}
		r.SetWindows(review.Window{}, review.Window{At: time.Now().UnixMilli(), Newest: 1})
		r.SetMinRows(store.Validation, 5)
		err := r.Validation(func(rows []schemas.Row, _ [][]int32) { _ = into(0)(rows, nil) })
		if err != nil || !slices.Equal(got[0], []float64{30}) {
			t.Errorf("the newest validation rows are %v (%v)", got[0], err)
		}
	})
}

// The test split is an input of training rows, so only rows after the release are unseen.
func TestAComparisonSampleHasHistory(t *testing.T) {
	withGrocer(t, nil, func(t *testing.T, g *grocer) {
		own := nodetest.Payments(t)
		table, job := fedtest.Must(g.Tables().SetSchema("", own)), own.WithoutKeys()
		add := func(part store.Part, n int) {
			storetest.Import(t, table, part,
				fmt.Sprintf("n,customer,at,y,terminal\n%d,c,1999-01-0%[1]d,1,t\n", n))
		}
		add(store.Held, 1)
		add(store.Train, 2)
		release := examples.EndOf(time.Now().Add(time.Second))
		time.Sleep(time.Minute)
		add(store.Train, 3)
		network := fedtest.Must(model.MLP(job.Features(), 4).Compile())
		sums := schemas.Collect(job, fedtest.Must(table.RowsAs(job, store.Train)))
		m := &model.Model{Name: "y", Variant: "float32", Network: network, Params: network.Initial(1),
			Schema: job, Statistics: fedtest.Must(schemas.NewStatistics(job, sums))}
		var got [3][]float64
		mean, _ := job.Place("terminal_mean_7")
		fedtest.Must(g.evaluator.Sample(t.Context(), m, release, livequality.Record{},
			func(split nodesample.Split, batch nodesample.Rows) error {
				for _, row := range batch.Rows {
					got[split] = append(got[split], row[0], row[mean])
				}
				return nil
			}))
		if fmt.Sprint(got) != "[[2 1] [] [3 1]]" {
			t.Error(got)
		}
	})
}
