package rounds

import (
	"cmp"
	"context"
	"slices"
	"time"

	"choir.example/coordinator/internal/presence"
	"choir.example/coordinator/state"
	"choir.example/internal/eval/review"
	"choir.example/internal/protocol"
	"choir.example/internal/reasons"
	"choir.example/internal/reasons/reasonpb"
	choirv1 "choir.example/proto/choir/v1"
)

// scheduleCheckInterval is how often the leader checks whether a job's rest is over, as the clock
// may be changed meanwhile.
const scheduleCheckInterval = time.Second

// awaitNextRun waits, and starts a resting job's next run when this coordinator's clock says so, or
// at once if its last run calls for a trial.
func (rs *Rounds) awaitNextRun(ctx context.Context, term uint64, j *state.Job) error {
	s, now := rs.Replica.State(), rs.Config.Now().UnixMilli()
	plan, ok := rs.trialOf(ctx, s, j, now)
	if now >= j.Wakes {
		plan = rs.scheduledPlan(ctx, s, j, now)
	} else if !ok {
		return rs.Replica.WaitForChange(ctx, scheduleCheckInterval)
	}
	if isHeldByUpdate(j) || rs.updateBegins(ctx, s, j) > 0 || rs.WhyNoQuorum(ctx, s, j) != "" {
		return rs.Replica.WaitForChange(ctx, scheduleCheckInterval)
	}
	p, err := rs.ParsedJob(j)
	if err != nil {
		return err
	}
	cmd := state.Again(j.Name, now, term)
	again := cmd.GetControlJob()
	again.Plan = plan.Message()
	if again.Baseline, err = rs.baseline(ctx, p, j.Updated != nil); err != nil {
		return err
	}
	return rs.ProposeAsLeader(ctx, cmd)
}

// WhyCannotRun says why a resting job would start no run if one were due now. It is empty if the
// job would start one, or does not rest. It reads the served model.
func (rs *Rounds) WhyCannotRun(ctx context.Context, s *state.State, j *state.Job) (string, error) {
	if j.Shown() != state.JobResting || rs.updateBegins(ctx, s, j) > 0 {
		return "", nil
	}
	if why := cmp.Or(rs.WhyHeldByUpdate(ctx, s, j), rs.WhyNoQuorum(ctx, s, j)); why != "" {
		return why, nil
	}
	p, err := rs.ParsedJob(j)
	if err != nil {
		return "", err
	}
	const term = 1 // any will do, since the result is discarded
	cmd := state.Again(j.Name, j.Wakes, term)
	if cmd.GetControlJob().Baseline, err = rs.baseline(ctx, p, j.Updated != nil); err != nil {
		return "", err
	}
	encoded, err := state.Encode(cmd)
	if err != nil {
		return "", err
	}
	next, err := state.Apply(s, s.Index+1, term, encoded)
	if err != nil || next.Jobs[j.Name].Wakes == 0 {
		return "", err
	}
	return next.Jobs[j.Name].Why().String(), nil
}

// trialOf returns the plan of a trial that cuts a job's rest short, if it needs one.
func (rs *Rounds) trialOf(
	ctx context.Context, s *state.State, j *state.Job, now int64,
) (review.Plan, bool) {
	if !j.Runs.MayTry || j.Shown() != state.JobResting || now >= j.Wakes {
		return review.Plan{}, false
	}
	plan, ok := review.Next(s.PastOf(j), now, false)
	return plan, ok && rs.mayPlan(ctx, s, j)
}

// scheduledPlan returns the plan of a run that is due.
func (rs *Rounds) scheduledPlan(
	ctx context.Context, s *state.State, j *state.Job, now int64,
) review.Plan {
	if !rs.mayPlan(ctx, s, j) {
		return review.Plan{}
	}
	plan, _ := review.Next(s.PastOf(j), now, true)
	plan.Trial, plan.Why = false, cmp.Or(plan.Why, review.Due) // so it is never the zero plan
	return plan
}

// mayPlan reports whether a job's next run may have another plan than the zero one. Sums over
// windows can be subtracted like renewed statistics, so a masked job needs the same term for both.
func (rs *Rounds) mayPlan(ctx context.Context, s *state.State, j *state.Job) bool {
	spec := j.MustSpec()
	return s.RunsByPlan(j) && j.MayRenew() && !skipsPlansFor(s, spec,
		olderNodes(s, spec, rs.presence.Survey(ctx, s, j.Name, SeenWindow(spec))))
}

// skipsPlansFor reports whether a job does without plans, so that its older nodes go on taking
// part. Once it has forgotten rows, a run on all of them would undo that. Then it leaves those
// nodes out if it can.
func skipsPlansFor(s *state.State, spec *choirv1.JobSpec, older []string) bool {
	served, _ := s.Baseline(spec)
	return len(older) > 0 && (served.Train == review.Window{} || dependsOnNodes(s, spec, older))
}

// dependsOnNodes reports whether too few of a job's nodes are left without some.
func dependsOnNodes(s *state.State, spec *choirv1.JobSpec, nodes []string) bool {
	others := len(s.Eligible(spec)) - len(nodes)
	return len(nodes) > 0 && others < max(len(nodes), int(spec.MinimumCohort))
}

// olderNodes returns the nodes that could take part in a job, but know no plans.
func olderNodes(s *state.State, spec *choirv1.JobSpec, all presence.Statuses) []string {
	return slices.DeleteFunc(s.Eligible(spec), func(name string) bool {
		one := all[name]
		return one.Protocol == 0 || protocol.RunPlans.In(one.Protocol) ||
			exclusionReason(spec, one) != nil
	})
}

// CheckPlan returns an error if a node's program is too old for a job's present run. It would read
// all its rows, and count the rounds from the job's first. speaks is 0 for an absent node.
func CheckPlan(j *state.Job, speaks uint32) error {
	if j.Began == 0 {
		return nil
	}
	return CheckProtocol(&choirv1.JobSpec{Protocol: protocol.RunPlans.Version()}, speaks)
}

// Survey asks the coordinators about the nodes of a job that were heard within a time.
func (rs *Rounds) Survey(
	ctx context.Context, s *state.State, j *state.Job, within time.Duration,
) presence.Statuses {
	all := rs.presence.Survey(ctx, s, j.Name, within)
	for name, one := range all {
		if err := CheckPlan(j, one.Protocol); err != nil && j.Wakes == 0 {
			one.Unfit = reasons.Plain(err.Error())
			all[name] = one
		}
	}
	return all
}

// DescribeRun adds a recurring job's plan to its status, and when it trains next.
func (rs *Rounds) DescribeRun(
	ctx context.Context, s *state.State, j *state.Job, out *choirv1.JobStatus,
) {
	out.Plan = j.Plan.Message()
	if j.Plan.Trial && j.Wakes > 0 && j.Ending.Outcome != state.RunReleased {
		out.Notes = append(out.Notes, review.TrialLost)
	}
	if plan, ok := rs.trialOf(ctx, s, j, rs.Config.Now().UnixMilli()); ok {
		out.State = state.JobRunning
		out.Reason, out.Cause = reasonpb.Encode(reasons.Plain("a trial begins: " + plan.Why))
	} else {
		out.NextRunMs = rs.NextRun(ctx, s, j)
	}
}

// WhyUnplanned says why a recurring job does not follow the newest rows, and the cure. It returns
// nothing if the job does, or never can.
func WhyUnplanned(s *state.State, j *state.Job, all presence.Statuses) []string {
	spec := j.MustSpec()
	switch {
	case j.Ended():
		return nil
	case spec.EveryMs > 0 && len(spec.Validation) > 0 && len(spec.Schema) > 0 &&
		!j.Declared().Privacy.Protects():
		return []string{"it is judged on its public validation rows and not by the nodes, so it " +
			"trains on all rows, keeps its statistics and does not count what its schema leaves out; " +
			"to follow the newest rows, take validation out of its file and run choir job update " +
			j.Name + " FILE"}
	case !s.RunsByPlan(j):
		return nil
	case !j.MayRenew():
		return []string{"its terms allow no new statistics, windows or trials, so it trains on all " +
			"rows and keeps its first statistics; allow them with choir job update " + j.Name +
			" FILE --renew-statistics"}
	}
	switch older := olderNodes(s, spec, all); {
	case skipsPlansFor(s, spec, older):
		return []string{"it trains on all rows and keeps its statistics, because some nodes are too " +
			"old to do otherwise; upgrade " + firstNames(older)}
	case len(older) > 0:
		return []string{"it learns from the newest rows only, and leaves out nodes that are too old " +
			"for that; upgrade " + firstNames(older)}
	}
	return nil
}
