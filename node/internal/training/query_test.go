package training

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"runtime"
	"strings"
	"testing"

	"choir.example/internal/data/schemas"
	"choir.example/internal/job/query"
	"choir.example/node/internal/budget"
	"choir.example/node/internal/examples"
	"choir.example/node/internal/fedtest"
	"choir.example/node/internal/nodetest"
	"choir.example/node/internal/refusal"
	"choir.example/node/internal/storetest"
	"choir.example/node/store"
	choirv1 "choir.example/proto/choir/v1"
)

func ordersSchema() *schemas.Schema {
	s := &schemas.Schema{Name: "orders", Unit: "order", Label: "paid", Columns: []schemas.Column{
		{Name: "customer", Owner: true},
		{Name: "at", Kind: schemas.Time, Zone: "Europe/Berlin"},
		{Name: "kind", Kind: schemas.Category, Categories: strings.Fields("a b c d e f g h")},
		{Name: "amount", Kind: schemas.Numeric, Max: 1e4},
		{Name: "score", Kind: schemas.Numeric, Min: -10, Max: 10},
		{Name: "paid", Kind: schemas.Boolean, Required: true},
	}}
	s.Complete()
	return s
}

const firstOrderDay = 20_000

// withOrders returns a node that responds to queries, with the given number of orders in each
// split.
func withOrders(
	t testing.TB, memory string, customers, rows int, parts ...store.Part,
) *testTrainer {
	dir := t.TempDir()
	tables := storetest.Tables(t, dir)
	if err := tables.Main().SetSchema(ordersSchema()); err != nil {
		t.Fatal(err)
	}
	r := rand.New(rand.NewPCG(1, 1))
	for _, part := range parts {
		var csv strings.Builder
		csv.WriteString("customer,at,kind,amount,score,paid\n")
		for i := range rows {
			fmt.Fprintf(&csv, "c%d,%d,%c,%.2f,%v,%v\n", i%customers, firstOrderDay*86400+r.IntN(90*86400),
				'a'+r.IntN(8), 30*r.ExpFloat64(), r.NormFloat64(), r.IntN(2) == 0)
		}
		storetest.Import(t, tables.Main(), part, csv.String())
	}
	w := &Trainer{Tables: tables, Consent: Consent{Exact: true},
		Examples: examples.NewPool(fedtest.Must(examples.NewBudget(memory, 0))),
		Ledger:   fedtest.Must(budget.OpenLedger(dir, fedtest.Box(t, dir)))}
	w.AllowMetrics(true)
	return &testTrainer{Trainer: w, t: t}
}

func queryTask(q *query.Question) *choirv1.Task {
	return &choirv1.Task{Key: &choirv1.RoundKey{Job: "q", Attempt: 1},
		Kind: choirv1.RoundKind_ROUND_KIND_STATISTICS, Job: q.Spec("q", ordersSchema(), 2)}
}

// Each reason for declining is the same with and without rows.
func TestWhoAnswersNoQuery(t *testing.T) {
	t.Parallel()
	const protects = "the node protects its rows"
	for _, c := range []struct {
		want   string
		change func(*Trainer, *choirv1.JobSpec)
	}{
		{"not set queries: exact", func(w *Trainer, _ *choirv1.JobSpec) { w.Consent.Exact = false }},
		{"report: false", func(w *Trainer, _ *choirv1.JobSpec) { w.Consent.NoReports = true }},
		{protects, func(w *Trainer, _ *choirv1.JobSpec) { w.Policy.Epsilon = 1 }},
		{protects, func(w *Trainer, _ *choirv1.JobSpec) { w.Policy.Updates = "masked" }},
		{protects, func(w *Trainer, _ *choirv1.JobSpec) { afterPrivateJob(w) }},
		{"an officer has capped epsilon", func(w *Trainer, _ *choirv1.JobSpec) { w.AllowMetrics(false) }},
		{"minimum_cohort of 3", func(w *Trainer, _ *choirv1.JobSpec) { w.Policy.MinimumCohort = 3 }},
		{"supports only exact queries", func(_ *Trainer, job *choirv1.JobSpec) {
			job.Algorithm = []byte(`{"privacy":{"updates":"masked"}}`)
		}},
		{"column customer identifies customers", func(_ *Trainer, job *choirv1.JobSpec) {
			lying := ordersSchema()
			lying.Columns[0] = schemas.Column{Name: "customer", Kind: schemas.Numeric, Max: 1}
			job.Schema = lying.Encode()
			job.Query = (&query.Question{Parts: query.Describe(lying)[:1]}).Encode()
		}},
	} {
		var reasons []string
		for _, parts := range [][]store.Part{nil, {store.Train}} {
			b := withOrders(t, "", 20, 20, parts...)
			task := queryTask(&query.Question{Parts: []query.Part{{}}})
			c.change(b.Trainer, task.Job)
			_, err := b.work(t.Context(), task)
			nodetest.WantError(t, err, c.want)
			if why, ok := errors.AsType[*refusal.Error](err); ok {
				reasons = append(reasons, why.Public.String())
			}
		}
		if len(reasons) != 2 || reasons[0] != reasons[1] {
			t.Errorf("%s: coordinators hear %q", c.want, reasons)
		}
	}
}

func TestQueryCountsAllButHiddenRows(t *testing.T) {
	t.Parallel()
	b, q := withOrders(t, "48MiB", 11, 22, store.Parts()...), &query.Question{Parts: []query.Part{{}}}
	count := func() (rows int64) {
		u := b.do(queryTask(q))
		if u.Weight != query.Weight {
			t.Errorf("the audit log would get the weight %d", u.Weight)
		}
		for _, c := range fedtest.Must(q.Plan(ordersSchema())).Answer(u.Scalars).Tables[0].Cells {
			rows += c.Rows
		}
		return rows
	}
	for i, want := range []int64{66, 60, 0} { // with eleven, ten and nine customers
		if got := count(); got != want {
			t.Errorf("%d rows with %d customers hidden, want %d", got, i, want)
		}
		if err := b.Tables.SuspendAlso(t.Context(), []string{fmt.Sprint("c", i)}); err != nil {
			t.Fatal(err)
		}
	}
}

// BenchmarkQuery runs a query over a million rows with the minimum memory of a node. B/op is an
// upper bound on the query's peak memory.
func BenchmarkQuery(b *testing.B) {
	w := withOrders(b, "48MiB", 100_000, 1_000_000, store.Train)
	days := &query.Days{First: firstOrderDay, Last: firstOrderDay + 90}
	largest := &query.Question{Days: days, Parts: []query.Part{{By: []string{"at", "kind"},
		Measures: []query.Measure{{Column: "score", Sum: true, Percents: []float64{50}}}}}}
	for i := range 930 {
		largest.Zooms = append(largest.Zooms, query.Zoom{float64(i), -.1, .1})
	}
	for _, c := range []struct {
		name string
		*query.Question
	}{
		{"sum", &query.Question{Where: []query.Filter{{Column: "paid", Values: []string{"true"}}},
			Parts: []query.Part{{By: []string{"kind"},
				Measures: []query.Measure{{Column: "amount", Sum: true}}}}}},
		{"describe", &query.Question{Parts: query.Describe(ordersSchema()), Days: days}},
		{"largest", largest},
	} {
		b.Run(c.name, func(b *testing.B) {
			defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1)) // so that elapsed time equals CPU time
			b.ReportAllocs()
			for b.Loop() {
				w.lastJob = nil
				w.do(queryTask(c.Question))
			}
		})
	}
}
