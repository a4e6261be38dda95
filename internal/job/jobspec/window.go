package jobspec

import (
	"time"

	"choir.example/internal/config/setting"
	"choir.example/internal/job/capability"
	"choir.example/internal/job/mechanism"
	choirv1 "choir.example/proto/choir/v1"
)

// Runs returns two numbers that determine how often a private job can read one row. The first is
// the maximum number of runs that can read the same row, which is 1 for a job that does not recur.
// The second is the number of training rounds per run.
func (d Declared) Runs(spec *choirv1.JobSpec) (runs, rounds int) {
	if spec.EveryMs == 0 {
		return 1, int(min(spec.Rounds, 1<<30))
	}
	every := time.Duration(min(max(spec.EveryMs, 60e3), 1<<40)) * time.Millisecond
	return mechanism.MaxRunsPerRow(min(d.Privacy.Window, mechanism.MaxWindow), every),
		int(min(spec.EveryRounds, 1<<30))
}

// RoundsOfRow returns the maximum number of training rounds in which a private job can read any one
// row.
func (d Declared) RoundsOfRow(spec *choirv1.JobSpec) int64 {
	runs, rounds := d.Runs(spec)
	return int64(runs) * int64(rounds)
}

// CheckWindow returns an error if the job's window setting is incompatible with its other settings.
// The replicated state machine (state.Apply) uses this check. Its rules must never change, or
// replaying an old log would give a different result.
func (d Declared) CheckWindow(spec *choirv1.JobSpec) error {
	switch {
	case d.Privacy.Window == 0:
	case d.Protection.Part.Has(capability.Rereading):
		return setting.Errorf("window", " requires a private job, because it divides a privacy budget "+
			"among days; set privacy.protect, or, if you only want to expire old rows, set keep in the "+
			"nodes' configuration instead")
	case len(spec.Schema) == 0:
		return setting.Errorf("window", " selects rows of a table, but the job has no schema; set schema")
	case spec.MinimumExamples > 0:
		return setting.Errorf("minimum_examples", " cannot be combined with window, because a node's "+
			"participation would then depend on how many rows it has in the window; remove minimum_examples")
	}
	return nil
}

// CheckEvaluable rejects a recurring private job if it has no data for comparing a new model with
// the current release. The `validated` argument is true if the job has public validation rows.
func (d Declared) CheckEvaluable(spec *choirv1.JobSpec, validated bool) error {
	if spec.EveryMs > 0 && !validated && !d.Protection.Part.Has(capability.Evaluations) {
		return setting.Errorf("every", " requires validation rows in a private job, because the nodes "+
			"cannot compare each new model with the release in use; set validation to a file of public "+
			"rows, or remove the every setting")
	}
	return nil
}
