package training

import (
	"testing"

	"choir.example/node/internal/budget"
	"choir.example/node/internal/fedtest"
	"choir.example/node/internal/nodetest"
	"choir.example/node/internal/refusal"
	"choir.example/node/internal/storetest"
	choirv1 "choir.example/proto/choir/v1"
)

// Only the node owner is told how the schema of protected rows differs from a job's schema.
func TestRefusalHidesProtectedSchema(t *testing.T) {
	t.Parallel()
	for name, protect := range map[string]func(*Trainer, *choirv1.JobSpec){
		"policy":      func(w *Trainer, _ *choirv1.JobSpec) { w.Policy.Epsilon = 1 },
		"earlier job": func(w *Trainer, _ *choirv1.JobSpec) { afterPrivateJob(w) },
		"this job": func(_ *Trainer, job *choirv1.JobSpec) {
			job.Algorithm = []byte(`{"privacy":{"protect":"example"}}`)
		},
	} {
		dir := t.TempDir()
		w := &Trainer{Tables: storetest.Tables(t, dir),
			Ledger: fedtest.Must(budget.OpenLedger(dir, fedtest.Box(t, dir)))}
		own, job := nodetest.Schema(t), &choirv1.JobSpec{Name: "job"}
		own.Columns[0].Max = 47
		if err := w.Tables.Main().SetSchema(own); err != nil {
			t.Fatal(err)
		}
		protect(w, job)
		err := w.checkData(readSpec(job), nodetest.Schema(t))
		nodetest.WantError(t, err, "to 47")
		if got := err.(*refusal.Error).Public.String(); got != "the node's data has a different schema: "+
			"run choir node status on the node to see the difference" {
			t.Errorf("%s: %s", name, got)
		}
	}
}

func afterPrivateJob(w *Trainer) {
	err := w.Ledger.Change(func(p *budget.Snapshot) error {
		p.Jobs = map[string]budget.JobAccount{"old": {Model: "other"}}
		return nil
	})
	if err != nil {
		panic(err)
	}
}
