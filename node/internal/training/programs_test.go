package training

import (
	"testing"

	outside "choir.example/internal/job/trainer"
	"choir.example/node/internal/nodetest"
	choirv1 "choir.example/proto/choir/v1"
)

// Erasure relies on this: a trainer that is not reported as an erasure gap never gets a job in
// which it would read its own data.
func TestTablesOnlyDeclinesJobsWithoutASchema(t *testing.T) {
	job := &Spec{JobSpec: &choirv1.JobSpec{Name: "flower"}}
	for _, only := range []bool{false, true} {
		p, err := OpenPrograms(outside.Config{Command: []string{"train"}, TablesOnly: only}, t.TempDir())
		if err != nil {
			t.Fatal(err)
		}
		w := &Trainer{Programs: p}
		with, without := externalBackend{}.check(w, job, nodetest.Schema(t)), externalBackend{}.check(w,
			job, nil)
		if with != nil || (without != nil) != only || p.MayReadOwnData() == only {
			t.Errorf("tables_only %v: with a schema %v, without %v", only, with, without)
		}
	}
}
