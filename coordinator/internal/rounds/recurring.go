package rounds

import (
	"cmp"
	"context"
	"time"

	"choir.example/internal/present/advice"
	"choir.example/internal/present/format"

	"choir.example/internal/eval/review"
	"choir.example/internal/job/timetable"
	"choir.example/internal/reasons"
	"choir.example/internal/reasons/reasonpb"
	"choir.example/internal/state"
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
	plan, ok := rs.possibleTrial(ctx, s, j, now)
	if now >= j.Wakes {
		plan = rs.scheduledPlan(ctx, s, j, now)
	} else if !ok {
		return rs.Replica.WaitForChange(ctx, scheduleCheckInterval)
	}
	if isHeldByUpdate(j) || rs.updateBegins(s, j) > 0 || rs.WhyNoQuorum(ctx, s, j) != nil ||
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
	if plan.NewWeights {
		if err := rs.discardWeights(ctx, p, again.Baseline); err != nil {
			return err
		}
	}
	return rs.ProposeAsLeader(ctx, cmd)
}

// WhyCannotRun explains why an idle job would not start a run even if one were due now. It returns
// "" if the job would start one, or is not idle. It loads the served model.
func (rs *Rounds) WhyCannotRun(ctx context.Context, s *state.State, j *state.Job) (string, error) {
	if j.Shown() != state.JobResting || rs.updateBegins(s, j) > 0 {
		return "", nil
	}
	if why := cmp.Or(rs.WhyHeldByUpdate(s, j), rs.WhyNoQuorum(ctx, s, j)); why != nil {
		return why.String(), nil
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
func (rs *Rounds) trialOf(s *state.State, j *state.Job, now int64) (review.Plan, bool) {
	if !j.Runs.MayTry || j.Shown() != state.JobResting || now >= j.Wakes {
		return review.Plan{}, false
	}
	plan, ok := review.Next(s.PastOf(j), now, false)
	return plan, ok && rs.mayPlan(s, j)
}

// possibleTrial is like trialOf, but also considers which nodes are online.
func (rs *Rounds) possibleTrial(
	ctx context.Context, s *state.State, j *state.Job, now int64,
) (review.Plan, bool) {
	if _, ok := rs.trialOf(s, j, now); !ok {
		return review.Plan{}, false
	}
	return review.Next(rs.pastOf(ctx, s, j), now, false)
}

// scheduledPlan returns the plan for a recurring job's regular run, such as which range of rows to
// train on. It returns the zero Plan if the job may not use plans.
func (rs *Rounds) scheduledPlan(
	ctx context.Context, s *state.State, j *state.Job, now int64,
) review.Plan {
	if !rs.mayPlan(s, j) {
		return review.Plan{}
	}
	if s.StartsOver(j) {
		return review.Plan{FromScratch: true, Why: "the last run's model could not be evaluated"}
	}
	plan, _ := review.Next(rs.pastOf(ctx, s, j), now, true)
	// This is a regular run, not a trial. Never leave plan.Why empty. The plan could then equal the
	// zero value, which means "no plan".
	plan.Trial, plan.Why = false, cmp.Or(plan.Why, review.Due)
	return plan
}

// pastOf adds to State.PastOf what only the leader knows.
func (rs *Rounds) pastOf(ctx context.Context, s *state.State, j *state.Job) review.Past {
	past := s.PastOf(j)
	past.KeepsStatistics = rs.keepsStatistics(ctx, s, j)
	return past
}

// mayPlan reports whether a job's next run may follow a plan, such as training only on recent rows.
//
// Plans have a privacy cost, because subtracting the sums over two ranges of rows reveals extra
// information. Collecting column statistics a second time has the same cost, so one permission
// covers both. A masked job may use plans only if its job terms allow it to collect new statistics.
func (rs *Rounds) mayPlan(s *state.State, j *state.Job) bool {
	if j.Declared().MasksDevices() { // plans need reviews, which describe all rows in every run
		return false
	}
	return s.RunsByPlan(j) && j.MayRenew()
}

// DescribeRun adds a recurring job's plan and the time of its next run to its status.
func (rs *Rounds) DescribeRun(
	ctx context.Context, s *state.State, j *state.Job, out *choirv1.JobStatus,
) {
	out.Plan = j.Plan.Message()
	if j.IsBacktesting() {
		out.Notes = append(out.Notes, review.Backtesting)
	}
	if j.Routine.At != "" && !j.Ended() {
		note := "runs start at " + j.Routine.At
		if j.Wakes > rs.Config.Now().UnixMilli()+int64(j.MustSpec().EveryMs)+time.Hour.Milliseconds() {
			note += "; one start is skipped, because it is too soon after the last run"
		}
		out.Notes = append(out.Notes, note)
	}
	if n := j.Routine.KeepReleases; n > 0 && j.MustSpec().EveryMs > 0 {
		out.Notes = append(out.Notes, "the job keeps "+format.Count(int(n), "release"))
	}
	if j.Plan.Trial && j.Wakes > 0 && j.Ending.Outcome != state.RunReleased {
		out.Notes = append(out.Notes, review.TrialLost)
	}
	if plan, ok := rs.possibleTrial(ctx, s, j, rs.Config.Now().UnixMilli()); ok {
		out.State = state.JobRunning
		out.Reason, out.Cause = reasonpb.Encode(reasons.Plain("a trial is starting: " + plan.Why))
	} else {
		out.NextRunMs = rs.NextRun(s, j)
	}
}

// WhyUnplanned returns notes for a recurring job's status. The notes explain why the job cannot
// adapt to concept drift, and how to fix that. The result is nil if there is no problem, or if this
// kind of job never adapts.
func WhyUnplanned(s *state.State, j *state.Job) []advice.Text {
	spec := j.MustSpec()
	switch {
	case j.Ended():
		return nil
	case spec.EveryMs > 0 && len(spec.Validation) > 0 && len(spec.Schema) > 0 &&
		!j.Declared().Privacy.Protects():
		return []advice.Text{advice.New("the job is evaluated on its public validation rows rather ",
			"than by the nodes. As a result, it trains on all rows, keeps its statistics and does not ",
			"count values that are missing from its schema. To make the job adapt to the newest rows, ",
			"remove validation from the job file and run ", advice.Choir("job update JOB FILE", j.Name))}
	case !s.RunsByPlan(j):
		return nil
	case j.Declared().MasksDevices():
		return advice.Prose("the job trains on all rows and keeps its statistics, because masked " +
			"devices do not report concept drift")
	case !j.MayRenew():
		return []advice.Text{advice.New("the job trains on all rows and keeps its initial statistics, ",
			"because the job terms do not allow new statistics, windows of recent rows or trials; to ",
			"allow these features, run ", advice.Choir("job update JOB FILE --renew-statistics", j.Name))}
	}
	return nil
}
