package state

import (
	"fmt"

	"choir.example/internal/capability"
	"choir.example/internal/job/jobspec"
	choirv1 "choir.example/proto/choir/v1"
)

// nodesEvaluate reports whether an evaluation round measures the job's variants.
func nodesEvaluate(spec *choirv1.JobSpec) bool { return jobspec.Declare(spec).NodesEvaluate }

// UsesSyntheticRows reports whether the job's gates compare its variants on synthetic rows.
func UsesSyntheticRows(spec *choirv1.JobSpec) bool { return jobspec.Declare(spec).Synthetic }

// Mechanism names a job's noise in the charges of its rounds.
func Mechanism(spec *choirv1.JobSpec) string { return jobspec.Declare(spec).Protection.Noise }

// checkNeeds refuses settings that the job's family or protection cannot serve.
func checkNeeds(s *choirv1.JobSpec, settings ...capability.Part) error {
	if err := jobspec.Declare(s).Check(settings...); err != nil {
		return fmt.Errorf("job %s: %w", s.Name, err)
	}
	return nil
}
