package state

import (
	"fmt"

	"choir.example/internal/jobspec"
	"choir.example/internal/protect"
	choirv1 "choir.example/proto/choir/v1"
)

// nodesEvaluate reports whether an evaluation round measures the job's variants. Nodes of a private
// job send no evaluations: noise that hides one row would be far larger than the gates.
func nodesEvaluate(spec *choirv1.JobSpec) bool {
	return len(spec.Validation) == 0 && !jobspec.IsPrivate(spec)
}

// MeasuresMadeUp reports whether the job's gates compare its variants on made-up rows.
func MeasuresMadeUp(spec *choirv1.JobSpec) bool {
	return len(spec.Validation) == 0 && jobspec.IsPrivate(spec)
}

// checkUnevaluated refuses the settings of a private job that need evaluations by nodes.
func checkUnevaluated(s *choirv1.JobSpec) error {
	const why = " needs evaluations by nodes, and a job with privacy.protect gets none; leave it out"
	switch {
	case !jobspec.IsPrivate(s):
		return nil
	case s.CanaryPercent > 0:
		return fieldError(s, "canary", why)
	case s.Patience > 0:
		return fieldError(s, "stop_early", why)
	case jobspec.ReleasesBest(s):
		return fieldError(s, "release", ": best"+why)
	case s.EveryMs > 0:
		return fieldError(s, "every", why)
	}
	return nil
}

// checkPrivate refuses a private job whose noise is not planned.
func checkPrivate(s *choirv1.JobSpec) error {
	if !jobspec.IsPrivate(s) {
		return nil
	}
	settings, err := jobspec.Settings(s)
	if err != nil {
		return err
	}
	if err := protect.Check(settings.Privacy); err != nil {
		return fmt.Errorf("job %s: %w", s.Name, err)
	}
	return nil
}

// Mechanism names a job's noise in the charges of its rounds.
func Mechanism(spec *choirv1.JobSpec) string {
	if jobspec.IsPrivate(spec) {
		return "gaussian"
	}
	return "none"
}
