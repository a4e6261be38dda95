package rounds

import (
	"fmt"
	"maps"
	"slices"

	"choir.example/internal/job/jobspec"
	"choir.example/internal/state"
	choirv1 "choir.example/proto/choir/v1"
)

// CheckUnmasking returns an error if a job's unmasked reports could be subtracted from earlier
// masked sums over its table. `running` is the specification that the job already runs with, or
// nil. The nodes that it invites need no further confirmation.
func CheckUnmasking(s *state.State, table string, spec, running *choirv1.JobSpec) error {
	if !sendsPlainReports(spec) {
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

// sendsPlainReports reports whether a job's nodes send values with neither masks nor noise.
func sendsPlainReports(spec *choirv1.JobSpec) bool {
	d := jobspec.Declare(spec)
	nodesReport := spec.Rounds > 0 || d.NodesEvaluate
	return nodesReport && !d.Guarded() && !d.Devices && !d.Query
}

// plainJobs returns the jobs that get unmasked reports on a table, and are neither paused nor over.
func plainJobs(s *state.State, table string) (jobs []*state.Job) {
	for _, name := range slices.Sorted(maps.Keys(s.Jobs)) {
		j := s.Jobs[name]
		if table != "" && j.Table == table && j.State == state.JobRunning && !j.Stopping &&
			sendsPlainReports(j.MustSpec()) {
			jobs = append(jobs, j)
		}
	}
	return jobs
}

// UnconfirmedJobs returns the plain jobs on the table of the new job j whose first round would now
// need the confirmation of CheckUnmasking. `before` is the state without j.
func UnconfirmedJobs(before, s *state.State, j *state.Job) (names []string) {
	if j == nil {
		return nil
	}
	for _, o := range plainJobs(s, j.Table) {
		unmasks := func(s *state.State) bool {
			return CheckUnmasking(s, o.Table, o.MustSpec(), nil) != nil
		}
		if o.Shown() == state.JobQueued && unmasks(s) && !unmasks(before) {
			names = append(names, o.Name)
		}
	}
	return names
}
