package rounds

import (
	"context"
	"slices"

	"choir.example/internal/job/jobspec"
	"choir.example/internal/reasons"
	"choir.example/internal/state"
	choirv1 "choir.example/proto/choir/v1"
)

// WhyAwaitsSets explains why an idle masked job does not start a run that is due: too few of its
// fixed sets are complete to evaluate a model, so the run could release nothing. It returns nil in
// all other cases. The job stays idle, and starts the run when the nodes return.
func (rs *Rounds) WhyAwaitsSets(ctx context.Context, s *state.State, j *state.Job) *reasons.Reason {
	if j.Shown() != state.JobResting || len(j.RequiredSets()) == 0 {
		return nil
	}
	now := rs.Config.Now().UnixMilli()
	if _, trial := rs.trialOf(s, j, now); !trial && now < j.Wakes {
		return nil
	}
	all := rs.survey(ctx, s, j, j.MustSpec())
	available, _, _ := availableNodes(s, j, all)
	// A node outside its training hours raises no alert, but the run waits for it too.
	missing := missingForRelease(s, j, slices.DeleteFunc(available,
		func(node string) bool { return all[node].Resting && !all.Present(node) }))
	if len(missing) == 0 {
		return nil
	}
	return reasons.New(reasons.AwaitsNodes, reasons.Advise("a run could release nothing, because "+
		"the job's fixed sets are missing "+firstNames(missing), "; ", fixForMissing(s, j, missing)))
}

// awaitsEvaluations reports whether a run must pause because too few fixed sets are complete.
// It could then neither stop early nor release its model. `available` must be sorted.
func awaitsEvaluations(s *state.State, j *state.Job, available []string) bool {
	if len(j.RequiredSets()) == 0 || !j.Declared().NodesEvaluate {
		return false
	}
	spec := j.MustSpec()
	return (jobspec.Publishes(spec) || spec.Patience > 0) &&
		countEvaluators(s, j, available) < int(spec.MinimumCohort)
}

// countEvaluators counts the available nodes that are in a complete fixed set, or can form one.
func countEvaluators(s *state.State, j *state.Job, available []string) int {
	barred := s.Successors(j)
	return countInWhole(j.Fixed, j.SmallestSet(), available,
		func(node string) bool { return !barred[node] })
}

// lacksSets reports whether too few fixed sets are complete for a job's next round or release, even
// if it can still train.
func lacksSets(s *state.State, j *state.Job, available []string) bool {
	if j.Wakes > 0 {
		return len(missingForRelease(s, j, available)) > 0
	}
	spec := j.MustSpec()
	if _, _, more := j.Next(spec); !more && j.Active() == nil {
		return false
	}
	needsSets := j.Active() == nil && len(nextWholeSets(j)) > 0
	return needsSets && countEvaluators(s, j, available) < int(spec.MinimumCohort) ||
		awaitsEvaluations(s, j, available)
}

// missingForRelease returns the absent members of a job's fixed sets if a run with the available
// nodes could not be released, and otherwise nil. `available` must be sorted.
func missingForRelease(s *state.State, j *state.Job, available []string) []string {
	spec := j.MustSpec()
	if len(j.RequiredSets()) == 0 || !j.Declared().NodesEvaluate || !jobspec.Publishes(spec) {
		return nil
	}
	there, whole := setOf(available), countEvaluators(s, j, available)
	if whole >= int(spec.MinimumCohort) && !setsBlockQuorum(s, j, there) {
		return nil
	}
	return j.Missing(func(node string) bool { return there[node] })
}

// setsBlockQuorum reports whether incomplete fixed sets leave fewer than half of the nodes that
// must evaluate a new release (see state.Backers). Nodes without a set count as present, because
// only the runs that they miss end the wait for them.
func setsBlockQuorum(s *state.State, j *state.Job, there map[string]bool) bool {
	spec := j.MustSpec()
	served, ok := s.Baseline(spec)
	if !ok || served.Recalled > 0 || served.Version == j.Replaces {
		return false
	}
	var incomplete []string
	for _, set := range j.Fixed {
		if slices.ContainsFunc(set, func(node string) bool { return !there[node] }) {
			incomplete = append(incomplete, set...)
		}
	}
	backers, blocked := s.Backers[spec.Model], setOf(incomplete)
	var able, total int64
	for node := range backers.Nodes {
		if s.Nodes[node].May(spec) {
			total++
			if !blocked[node] {
				able++
			}
		}
	}
	return 2*able < min(total, backers.Count)
}

// maxFutileRounds is how many rounds a run trains although its online nodes cannot evaluate it.
const maxFutileRounds = 3

// checkFutile fails a recurring run that can neither stop early nor replace the served model. Only
// another round can show that the nodes evaluate again, so the job waits for its retry.
func (rs *Rounds) checkFutile(j *state.Job, spec *choirv1.JobSpec) (err error) {
	if spec.EveryMs == 0 || spec.Patience == 0 || j.Served.IsZero() || j.Active() != nil ||
		len(j.Fixed) == 0 || !j.Declared().NodesEvaluate {
		return nil
	}
	rs.reports.edit(j.Name, func(r *stepReport) {
		if r.futile >= maxFutileRounds {
			r.futile, err = 0, abandonf("%s", r.Evaluations)
		}
	})
	return err
}
