package jobspec

import (
	"time"

	"choir.example/internal/config/setting"
	"choir.example/internal/job/capability"
	"choir.example/internal/job/mechanism"
	choirv1 "choir.example/proto/choir/v1"
)

// Runs returns the most runs of a job that read one row, and the training rounds of each.
func (d Declared) Runs(spec *choirv1.JobSpec) (runs, rounds int) {
	if spec.EveryMs == 0 {
		return 1, int(min(spec.Rounds, 1<<30))
	}
	every := time.Duration(min(max(spec.EveryMs, 60e3), 1<<40)) * time.Millisecond
	return mechanism.MaxRunsPerRow(min(d.Privacy.Window, mechanism.MaxWindow), every),
		int(min(spec.EveryRounds, 1<<30))
}

// RoundsOfRow returns the most training rounds of a private job that read one row.
func (d Declared) RoundsOfRow(spec *choirv1.JobSpec) int64 {
	runs, rounds := d.Runs(spec)
	return int64(runs) * int64(rounds)
}

// CheckWindow refuses a window that a job cannot have. Apply refuses by it, so its rules must never
// change.
func (d Declared) CheckWindow(spec *choirv1.JobSpec) error {
	switch {
	case d.Privacy.Window == 0:
	case d.Protection.Part.Has(capability.Rereading):
		return setting.Errorf("window", " divides a privacy budget, and the job has none; set "+
			"privacy.protect, or let old rows expire with keep in the nodes' configuration")
	case len(spec.Schema) == 0:
		return setting.Errorf("window", " chooses rows of a table; name a schema")
	case spec.MinimumExamples > 0:
		return setting.Errorf("minimum_examples", " would let the rows of a window decide whether a "+
			"node takes part; leave it out")
	}
	return nil
}

// CheckJudged refuses a recurring private job that has nothing to compare its releases on.
// validated says whether the job has public validation rows.
func (d Declared) CheckJudged(spec *choirv1.JobSpec, validated bool) error {
	if spec.EveryMs > 0 && !validated && !d.Protection.Part.Has(capability.Evaluations) {
		return setting.Errorf("every", " compares each new model with the served one, and nodes of a "+
			"private job measure nothing; name a file of public rows as validation, or remove every")
	}
	return nil
}
