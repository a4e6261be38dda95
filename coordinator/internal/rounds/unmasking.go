package rounds

import (
	"fmt"
	"slices"

	"choir.example/internal/coordinator/state"
	"choir.example/internal/job/jobspec"
	choirv1 "choir.example/proto/choir/v1"
)

// CheckUnmasking returns an error if a job's unmasked reports could be subtracted from earlier
// masked sums over its table. `running` is the specification that the job already runs with, or
// nil. The nodes that it invites need no further confirmation.
func CheckUnmasking(s *state.State, table string, spec, running *choirv1.JobSpec) error {
	d := jobspec.Declare(spec)
	nodesReport := spec.Rounds > 0 || d.NodesEvaluate
	if d.Guarded() || d.Devices || d.Query || !nodesReport {
		return nil
	}
	exposed := s.MaskedReporters(table)
	if running != nil {
		exposed = slices.DeleteFunc(exposed, func(name string) bool {
			return s.Nodes[name].May(running) || !s.Nodes[name].May(spec)
		})
	}
	if len(exposed) == 0 {
		return nil
	}
	return fmt.Errorf("so far, %s have reported on these rows only with secure aggregation. "+
		"Coordinators could subtract this job's unmasked reports from the masked sums. That reveals a "+
		"node's label totals, evaluations and statistics, even if the node declines this job, and "+
		"cannot be undone", firstNames(exposed))
}
