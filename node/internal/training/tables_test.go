package training

import (
	"errors"
	"strings"
	"testing"

	"choir.example/node/internal/nodetest"
	"choir.example/node/internal/refusal"
	"choir.example/node/internal/storetest"
	"choir.example/node/store"
	choirv1 "choir.example/proto/choir/v1"
)

// addTable adds a table like the toy table, and returns a function that redirects a task to it.
func (b *testTrainer) addTable(name string, rows int) func(*choirv1.Task) *choirv1.Task {
	table, err := b.Tables.SetSchema(name, nodetest.Schema(b.t))
	if err != nil {
		b.t.Fatal(err)
	}
	storetest.Import(b.t, table, store.Train, nodetest.CSV(rows))
	return func(t *choirv1.Task) *choirv1.Task {
		t.Job.Name, t.Key.Job, t.Job.Schema = name, name, table.Schema().Encode()
		return t
	}
}

func TestAJobFindsItsTable(t *testing.T) {
	t.Parallel()
	b := newTestTrainer(t, "node-01", 5, 0)
	other := b.addTable("other", 8)
	statistics := func() *choirv1.Task {
		return b.task(func(t *choirv1.Task) { t.Kind = choirv1.RoundKind_ROUND_KIND_STATISTICS })
	}
	if toy, other := b.do(statistics()), b.do(other(statistics())); toy.Weight != 5 ||
		other.Weight != 8 {
		t.Errorf("statistics of %d and %d rows, want 5 and 8", toy.Weight, other.Weight)
	}
	b.addTable("third", 1)
	if _, err := b.Tables.Drop("other"); err != nil {
		t.Fatal(err)
	}
	_, err := b.work(t.Context(), other(statistics()))
	if why, ok := errors.AsType[*refusal.Error](err); !ok ||
		why.Public.String() != "the node has no table other" ||
		!strings.Contains(why.Text, "third, toy") {
		t.Errorf("without the table: %#v", err)
	}
}

// A new table does not reuse the examples of a dropped table with the same schema and revision.
func TestANewTableHasNewExamples(t *testing.T) {
	t.Parallel()
	b := newTestTrainer(t, "node-01", 5, 0)
	b.do(b.task(nil))
	if _, err := b.Tables.Drop("toy"); err != nil {
		t.Fatal(err)
	}
	b.addTable("toy", 9)
	if u := b.do(b.task(nil)); u.Weight != 9 {
		t.Errorf("it trained on %d rows, want 9", u.Weight)
	}
}

// A customer may appear in every table, so epsilon spent on one table counts for all of them.
// Dropping that table refunds nothing.
func TestThePolicyCoversAllTables(t *testing.T) {
	t.Parallel()
	b := newPrivateTrainer(t, 300, .5)
	other := b.addTable("other", 300)
	b.Policy.Epsilon = 3.5
	b.refuses(other(b.task(nil)), "requires protect: example")
	_, err := b.Check(NewTask(other(b.round(0, 0))))
	b.ok(err)
	for round := range uint64(3) {
		b.do(b.round(round, 0))
	}
	b.refuses(other(b.round(0, 0)), "allows epsilon 3.5, and this job would raise the total to 4.")
	_, err = b.Tables.Drop("toy")
	b.ok(err)
	b.restart()
	b.refuses(other(b.round(0, 0)), "allows epsilon 3.5")
	b.Policy.Epsilon = 5
	b.do(other(b.round(0, 0)))
}
