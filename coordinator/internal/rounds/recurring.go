package rounds

import (
	"cmp"
	"context"
	"slices"
	"time"

	"choir.example/internal/present/format"

	"choir.example/coordinator/internal/presence"
	"choir.example/coordinator/state"
	"choir.example/internal/eval/review"
	"choir.example/internal/job/timetable"
	"choir.example/internal/protocol"
	"choir.example/internal/reasons"
	"choir.example/internal/reasons/reasonpb"
	choirv1 "choir.example/proto/choir/v1"
)

// scheduleCheckInterval is how often the leader checks whether a recurring job's next run is due.
// The leader polls instead of setting one long timer, because someone may change the system clock
// while it waits.
const scheduleCheckInterval = time.Second

// awaitNextRun starts the next run of an idle recurring job, if that run is due by this
// coordinator's clock. If the run is not due yet, it starts a trial if the last run's results call
// for one. If there is nothing to start, it waits for at most scheduleCheckInterval.
func (rs *Rounds) awaitNextRun(ctx context.Context, term uint64, j *state.Job) error {
	s, now := rs.Replica.State(), rs.Config.Now().UnixMilli()
	plan, ok := rs.trialOf(ctx, s, j, now)
	if now >= j.Wakes {
		plan = rs.scheduledPlan(ctx, s, j, now)
	} else if !ok {
		return rs.Replica.WaitForChange(ctx, scheduleCheckInterval)
	}
	if isHeldByUpdate(j) || rs.updateBegins(ctx, s, j) > 0 || rs.WhyNoQuorum(ctx, s, j) != "" ||
		rs.WhyAwaitsSets(ctx, s, j) != nil {
		return rs.Replica.WaitForChange(ctx, scheduleCheckInterval)
	}
	if rs.addProposedValues(ctx, s, j, now, term) {
		return nil
	}
	p, err := rs.ParsedJob(j)
	if err != nil {
		return err
	}
	cmd := state.Again(j.Name, now, term)
	again := cmd.GetControlJob()
	again.Plan = plan.Message()
	// A leader that does not know the zone leaves the job its stored start times.
	if starts, _ := timetable.New(j.Routine.At, rs.Config.Now()); starts != nil {
		again.Routine = &choirv1.JobRoutine{At: j.Routine.At, StartsMs: starts}
	}
	if again.Baseline, err = rs.baseline(ctx, p, j.Updated != nil); err != nil {
		return err
	}
	return rs.ProposeAsLeader(ctx, cmd)
}

// WhyCannotRun explains why an idle job would not start a run even if one were due now. It returns
// "" if the job would start one, or is not idle. It loads the served model.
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
	// The command is only applied to a throwaway copy of the state, so any Raft term will do.
	const term = 1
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

// trialOf reports whether an idle job should run a trial before its next scheduled run, and returns
// the trial's plan.
func (rs *Rounds) trialOf(
	ctx context.Context, s *state.State, j *state.Job, now int64,
) (review.Plan, bool) {
	if !j.Runs.MayTry || j.Shown() != state.JobResting || now >= j.Wakes {
		return review.Plan{}, false
	}
	plan, ok := review.Next(s.PastOf(j), now, false)
	return plan, ok && rs.mayPlan(ctx, s, j)
}

// scheduledPlan returns the plan for a recurring job's regular run, such as which range of rows to
// train on. It returns the zero Plan if the job may not use plans.
func (rs *Rounds) scheduledPlan(
	ctx context.Context, s *state.State, j *state.Job, now int64,
) review.Plan {
	if !rs.mayPlan(ctx, s, j) {
		return review.Plan{}
	}
	if s.StartsOver(j) {
		return review.Plan{Anew: true, Why: "the last run's model could not be evaluated"}
	}
	plan, _ := review.Next(s.PastOf(j), now, true)
	// This is a regular run, not a trial. Never leave plan.Why empty. The plan could then equal the
	// zero value, which means "no plan".
	plan.Trial, plan.Why = false, cmp.Or(plan.Why, review.Due)
	return plan
}

// mayPlan reports whether a job's next run may follow a plan, such as training only on recent rows.
//
// Plans have a privacy cost, because subtracting the sums over two ranges of rows reveals extra
// information. Collecting column statistics a second time has the same cost, so one permission
// covers both. A masked job may use plans only if its job terms allow it to collect new statistics.
func (rs *Rounds) mayPlan(ctx context.Context, s *state.State, j *state.Job) bool {
	if j.Declared().MasksDevices() { // plans need reviews, which describe all rows in every run
		return false
	}
	spec := j.MustSpec()
	return s.RunsByPlan(j) && j.MayRenew() && !skipsPlansFor(s, spec,
		olderNodes(s, spec, rs.presence.Survey(ctx, s, j.Name, SeenWindow(spec))))
}

// skipsPlansFor reports whether a job must train on all rows instead of following a run plan, such
// as training only on recent rows. `older` lists the nodes whose version of choir does not support
// plans.
//
// If there are such nodes, the job normally skips its plans. However, if the served release was
// trained only on recent rows, the job avoids going back to outdated rows. It excludes the old
// nodes instead, provided that enough other nodes remain.
func skipsPlansFor(s *state.State, spec *choirv1.JobSpec, older []string) bool {
	served, _ := s.Baseline(spec)
	return len(older) > 0 && (served.Train == review.Window{} || dependsOnNodes(s, spec, older))
}

// dependsOnNodes reports whether a job would have too few nodes without the given ones.
func dependsOnNodes(s *state.State, spec *choirv1.JobSpec, nodes []string) bool {
	others := len(s.Eligible(spec)) - len(nodes)
	return len(nodes) > 0 && others < max(len(nodes), int(spec.MinimumCohort))
}

// olderNodes returns the nodes that are eligible for a job but run a version of choir that is too
// old for run plans. A run plan changes how a recurring job trains, for example by limiting it to
// recent rows.
func olderNodes(s *state.State, spec *choirv1.JobSpec, all presence.Statuses) []string {
	return slices.DeleteFunc(s.Eligible(spec), func(name string) bool {
		one := all[name]
		return one.Protocol == 0 || protocol.RunPlans.In(one.Protocol) ||
			exclusionReason(spec, one) != nil
	})
}

// CheckPlan returns an error if a node is too old to follow the plan of a job's current run, such
// as a plan to train only on recent rows. An old node would read all its rows, and would count
// rounds from the start of the job instead of the start of the run. `speaks` is the node's protocol
// version, or 0 if the node is offline.
func CheckPlan(j *state.Job, speaks uint32) error {
	if j.Began == 0 {
		return nil
	}
	return CheckProtocol(&choirv1.JobSpec{Protocol: protocol.RunPlans.Version()}, speaks)
}

// Survey asks all coordinators for the status of the nodes that they have seen recently (`within`).
// It marks a node as unable to participate if the node's version of choir is too old for the job's
// current run.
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

// DescribeRun adds a recurring job's plan and the time of its next run to its status.
func (rs *Rounds) DescribeRun(
	ctx context.Context, s *state.State, j *state.Job, out *choirv1.JobStatus,
) {
	out.Plan = j.Plan.Message()
	if j.Routine.At != "" && !j.Ended() {
		note := "runs start at " + j.Routine.At
		if j.Wakes > rs.Config.Now().UnixMilli()+int64(j.MustSpec().EveryMs)+time.Hour.Milliseconds() {
			note += "; one start is skipped, because it is too soon after the last run"
		}
		out.Notes = append(out.Notes, note)
	}
	if n := j.Routine.KeepReleases; n > 0 {
		out.Notes = append(out.Notes, "the job keeps "+format.Count(int(n), "release"))
	}
	if j.Plan.Trial && j.Wakes > 0 && j.Ending.Outcome != state.RunReleased {
		out.Notes = append(out.Notes, review.TrialLost)
	}
	if plan, ok := rs.trialOf(ctx, s, j, rs.Config.Now().UnixMilli()); ok {
		out.State = state.JobRunning
		out.Reason, out.Cause = reasonpb.Encode(reasons.Plain("a trial is starting: " + plan.Why))
	} else {
		out.NextRunMs = rs.NextRun(ctx, s, j)
	}
}

// WhyUnplanned returns notes for a recurring job's status. The notes explain why the job cannot
// adapt to concept drift, and how to fix that. There is also a note if the job must exclude nodes
// with an old version of choir in order to adapt. The result is nil if there is no problem, or if
// this kind of job never adapts.
func WhyUnplanned(s *state.State, j *state.Job, all presence.Statuses) []string {
	spec := j.MustSpec()
	switch {
	case j.Ended():
		return nil
	case spec.EveryMs > 0 && len(spec.Validation) > 0 && len(spec.Schema) > 0 &&
		!j.Declared().Privacy.Protects():
		return []string{"the job is evaluated on its public validation rows rather than by the nodes. " +
			"As a result, it trains on all rows, keeps its statistics and does not count values that are " +
			"missing from its schema. To make the job adapt to the newest rows, remove validation from " +
			"the job file and run choir job update " +
			j.Name + " FILE"}
	case !s.RunsByPlan(j):
		return nil
	case j.Declared().MasksDevices():
		return []string{"the job trains on all rows and keeps its statistics, because masked devices " +
			"do not report concept drift"}
	case !j.MayRenew():
		return []string{"the job trains on all rows and keeps its initial statistics, because the job " +
			"terms do not allow new statistics, windows of recent rows or trials; to allow these " +
			"features, run choir job update " + j.Name +
			" FILE --renew-statistics"}
	}
	switch older := olderNodes(s, spec, all); {
	case skipsPlansFor(s, spec, older):
		return []string{"the job trains on all rows and keeps its statistics, because some nodes run " +
			"an older version of choir that supports neither windows of recent rows nor new statistics; " +
			"upgrade " + firstNames(older)}
	case len(older) > 0:
		return []string{"the job trains on recent rows only, and excludes nodes whose version of choir " +
			"does not support that; upgrade " + firstNames(older)}
	}
	return nil
}
