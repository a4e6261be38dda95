package worker

import (
	"context"
	"testing"

	"choir.example/internal/reasons"
	"choir.example/node/internal/nodetest"
	"choir.example/node/internal/outbox"
	"choir.example/node/internal/refusal"
	"choir.example/node/internal/storetest"
	"choir.example/node/internal/training"
	"choir.example/node/store"
)

// A node with only validation rows participates in evaluations, and declines each other round
// individually.
func TestValidationRowsAreGoodForEvaluations(t *testing.T) {
	t.Parallel()
	p := newTestFederation(t, "test")
	w := p.worker(t.TempDir(), outbox.Observer{})
	if err := w.Store().SetSchema(nodetest.Schema(t)); err != nil {
		t.Fatal(err)
	}
	wants := func(what, want string) {
		t.Helper()
		w.Decline(t.Context(), toyTask(p),
			refusal.New("no examples", reasons.NoExamples))
		got := ""
		if _, reported := w.checkUnfitJobs(); len(reported) > 0 {
			got = reported[0].Reason
		}
		if got != want {
			t.Errorf("%s: %q, want %q", what, got, want)
		}
	}
	wants("no rows", "the node has no training examples")
	storetest.Import(t, w.Store(), store.Validation, nodetest.CSV(3))
	wants("validation rows", "")
}

// The operator and the node owner get the same description.
func TestSchemaDifferenceIsReported(t *testing.T) {
	t.Parallel()
	p := newTestFederation(t, "test")
	w := p.worker(t.TempDir(), outbox.Observer{})
	own := nodetest.Schema(t)
	own.Columns[2].Categories = own.Columns[2].Categories[:2]
	if err := w.Store().SetSchema(own); err != nil {
		t.Fatal(err)
	}
	_, err := w.Trainer.Check(toyTask(p))
	nodetest.WantError(t, err,
		"job job uses schema toy, which does not match this node's data: "+
			"column colour lacks the value blue, which the job expects")
	w.Decline(t.Context(), toyTask(p), err)
	_, reported := w.checkUnfitJobs()
	want := "the node's data has a different schema: column colour lacks the value blue, " +
		"which the job expects"
	if len(reported) != 1 || reported[0].Reason != want || w.declined[0].Reason != want {
		t.Errorf("told %v and %v, want %q", reported, w.declined, want)
	}
}

func TestAnUpdatedJobIsReevaluated(t *testing.T) {
	t.Parallel()
	p := newTestFederation(t, "test")
	w := p.worker(t.TempDir(), outbox.Observer{})
	if err := w.Store().SetSchema(nodetest.Schema(t)); err != nil {
		t.Fatal(err)
	}
	storetest.Import(t, w.Store(), store.Train, nodetest.CSV(6))
	task := toyTask(p).Task
	task.Job.MinimumExamples, task.Terms = 100, []byte("old")
	w.Do(t.Context(), task, nil)
	if reported := w.Unfit(); len(reported) != 1 || string(reported[0].Terms) != "old" {
		t.Fatalf("before the update it tells %v", reported)
	}
	task = toyTask(p).Task
	task.Terms = []byte("new")
	ended, cancel := context.WithCancel(t.Context())
	cancel() // there is no coordinator to accept the update
	w.Do(ended, task, nil)
	if reported := w.Unfit(); len(reported) > 0 {
		t.Errorf("after the update it tells %v", reported)
	}
}

func toyTask(p *testFederation) training.Task {
	return training.NewTask(p.StatisticsTask(p.Certify("coordinator", "c1"), "c1"))
}
