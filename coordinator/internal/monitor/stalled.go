package monitor

import (
	"cmp"
	"fmt"
	"slices"

	"choir.example/coordinator/internal/rounds"
	"choir.example/internal/job/jobspec"
	"choir.example/internal/present/advice"
	"choir.example/internal/present/format"
	"choir.example/internal/present/overview"
	"choir.example/internal/reasons"
	"choir.example/internal/state"
	"choir.example/model/task"
)

const addValidationRows = "import more rows on the nodes, so that their validation rows include " +
	"each label value"

// stall describes why a running job cannot start a round or publish a release.
type stall struct {
	// `text` describes the problem. The alert shows it after the job's name. `fix` describes how to
	// solve the problem.
	text  string
	fix   advice.Text
	nodes []string
}

// stallOf returns the reason why a running job cannot start a round or publish a release. It
// returns nil if the job is making progress, or if it is simply waiting for its next run.
func (a *assessor) stallOf(j *state.Job) *stall {
	o := a.Outlooks[j.Name]
	switch {
	case o.Update != nil && j.Update.AwaitsRegrouping():
		return &stall{text: "cannot start a round until it has switched to secure aggregation",
			fix: advice.New("run ", advice.Choir("job regroup JOB", j.Name),
				", which first explains what regrouping would reveal")}
	case o.Update != nil:
		_, fix := a.State.WhyUpdateWaits(j)
		return &stall{text: o.Update.Cause(), fix: fix}
	case o.Devices != "" && j.Wakes == 0:
		return &stall{text: o.Devices, fix: fixForDevices(j)}
	case o.NoSet != "":
		return &stall{text: "cannot publish a release: " + o.NoSet, fix: advice.New(rounds.FixForNoSet)}
	// A spent privacy budget stalls only a recurring job, which waits until budget is available
	// again. Any other job ends instead.
	case o.Budget != "" && j.MustSpec().EveryMs > 0:
		return &stall{text: "cannot start a round: " + o.Budget,
			fix: advice.New("wait until the days with no budget left have dropped out of the job's ",
				"window of recent days, or run ", stopCommand(j))}
	case j.Wakes == 0 && o.Parties > 0:
		return cmp.Or(a.tooFewParties(j), a.tooFewNodes(j))
	case j.Wakes == 0:
		return cmp.Or(a.tooFewNodes(j), keepsAbandoning(j), a.lacksFirstEvaluation(j))
	case j.Update != nil && o.NextRun <= a.Now.UnixMilli() && o.Quorum == nil:
		return nil // The job is not stalled, because a run with its changed settings is about to start.
	case a.isOnHold(j):
		why := a.State.Why(j)
		fix := advice.New("fix the cause")
		if commands := why.Advice().Commands(); commands != nil {
			fix = advice.New(fix, ", for example with ", advice.Join(commands, " or "))
		}
		return &stall{text: "cannot start a run: " + why.Cause(), fix: advice.New(fix, thenRun(j))}
	case o.Quorum != nil && a.isRunDue(j):
		fix := advice.New("start the missing nodes; the job then retries automatically")
		for _, command := range o.Quorum.Advice().Commands() {
			fix = advice.New(fix, "; if they are permanently gone, see ", command)
		}
		return a.unlessStarting(&stall{text: "cannot publish a release: " + o.Quorum.Cause(),
			nodes: o.Missing, fix: fix})
	case a.lacksFirstEvaluation(j) != nil:
		return a.lacksFirstEvaluation(j)
	case j.Ending.Outcome == state.RunHeld && a.isRunDue(j):
		return &stall{text: "cannot publish a release: " + j.Why().Cause(), nodes: o.Missing,
			fix: advice.New("start the missing nodes, or ", addValidationRows,
				"; the job retries automatically")}
	case j.Ending.Outcome == state.RunLost && !j.Plan.Trial && a.wasNotEvaluated(j):
		_, reason := a.State.Result(j)
		return &stall{text: "could not evaluate its last run: " + reason,
			fix: advice.New(addValidationRows, thenRun(j))}
	}
	return nil
}

// fixForDevices returns the fix for a job with too few devices. It advises a new job only if that
// costs neither privacy budget nor unused rows.
func fixForDevices(j *state.Job) advice.Text {
	enrol := advice.New("enrol more devices with ", advice.Choir("token create --role device"))
	switch d := j.Declared(); {
	case d.Central():
		return advice.New(enrol,
			", and keep the job running; a new job would spend the devices' epsilon again")
	case d.MasksDevices():
		return advice.New(enrol, ", or wait until enough are online together and have new rows. ",
			"Submitting the job again does not free the used rows, but ", rounds.FixForUsedRows)
	}
	return advice.New(enrol, "; or run ", stopCommand(j),
		", and submit a job with a lower minimum_cohort or minimum_validation_rows")
}

// tooFewParties describes why a job's first round still waits for its parties. It returns nil if
// they have all joined, unless the round keeps failing.
func (a *assessor) tooFewParties(j *state.Job) *stall {
	o, spec := a.Outlooks[j.Name], j.MustSpec()
	without := advice.New("; to start with fewer, lower parties in the job file and ")
	if spec.EveryMs > 0 {
		without = advice.New(without, "run ", advice.Choir("job update JOB JOBFILE", j.Name))
	} else {
		without = advice.New(without, "submit it under a new name, after ", stopCommand(j))
	}
	if o.Parties <= int(spec.MinimumCohort) {
		without = nil
	}
	if o.Joined < o.Parties {
		return a.unlessStarting(&stall{nodes: o.Missing,
			text: "cannot start a round: " + rounds.DescribeParties(o.Joined, o.Parties, o.Missing),
			fix: advice.New("training starts automatically when each party has joined, imported its ",
				"rows and is online", without)})
	}
	for _, r := range slices.Backward(j.Rounds) {
		if r.Phase == state.PhaseAbandoned && len(j.Rounds) >= int(spec.MaxAttempts) {
			return &stall{text: "cannot complete its first round: " + r.Reason,
				fix: advice.New("fix the cause, and the job retries automatically", peersHint(j), without)}
		}
	}
	return nil
}

// tooFewNodes describes the problem and its fix if too few nodes are available for the job's
// current run. Otherwise it returns nil.
func (a *assessor) tooFewNodes(j *state.Job) *stall {
	o := a.Outlooks[j.Name]
	if o.Available >= o.Needed {
		return nil
	}
	text := fmt.Sprintf("cannot start a round: it needs %s, but only %d can participate",
		format.Count(o.Needed, "node"), o.Available)
	fix := advice.New("start the missing nodes; if they are already running, run ",
		advice.Choir("job show JOB", j.Name), " to see why they do not participate")
	if o.Available+len(o.Missing) < o.Needed {
		fix = advice.New("enrol more nodes that are eligible for the job")
		if !j.Declared().Masks.On || o.Needed > j.SmallestSet() {
			fix = advice.New(fix, "; or run ", stopCommand(j),
				", and submit a job with a lower minimum_cohort")
		}
	}
	if len(o.Missing) > 0 {
		text += "; missing: " + overview.Nodes(o.Missing)
	}
	return a.unlessStarting(&stall{text, fix, o.Missing})
}

// unlessStarting suppresses an alert about missing nodes just after this coordinator has started,
// because those nodes may be about to connect. It returns nil in that case, and s otherwise.
func (a *assessor) unlessStarting(s *stall) *stall {
	awaited := func(n Node) bool {
		_, missing := slices.BinarySearch(s.nodes, n.Name)
		return missing && !n.Present
	}
	if a.isStarting() && slices.ContainsFunc(a.Nodes, awaited) {
		return nil
	}
	return s
}

func (a *assessor) isStarting() bool { return a.Now.Sub(a.Started) < startGrace }

// isRunDue reports whether a recurring job's next regular run is due. Trials are extra runs and do
// not count as regular runs.
func (a *assessor) isRunDue(j *state.Job) bool { return j.Ending.Owed <= a.Now.UnixMilli() }

// isOnHold reports whether a recurring job is skipping its runs because of a problem with the
// served release. Such a job has recorded the reason reasons.OnHold, and has postponed its wake-up
// time (Job.Wakes) beyond the time when its run was due.
//
// isOnHold checks both signs, because the wake-up time is postponed in other cases too: after a
// failed run, after a withheld release, and when a private job's settings change.
func (a *assessor) isOnHold(j *state.Job) bool {
	e := j.Ending
	skipped := e.Owed > 0 && j.Wakes > max(e.Owed, a.Now.UnixMilli()) && e.Failed+e.Held == 0 &&
		j.Why().Is(reasons.OnHold)
	return skipped || a.State.HeldByRecall(j)
}

// wasNotEvaluated reports whether the job's last run published no release because no validation
// metric could be computed. It returns false if the metric was computed but was too poor.
func (a *assessor) wasNotEvaluated(j *state.Job) bool {
	// There is no served release to compare with. In this case, a run without a validation metric
	// still creates a release, but the release is withheld from the nodes.
	if j.Served.IsZero() {
		made, ok := a.State.Made(j)
		return ok && made.Withheld() != ""
	}
	spec := j.MustSpec()
	r := j.Closed(spec.Rounds + 1)
	if r == nil || len(r.Evaluation) == 0 {
		return false
	}
	return j.Scores(r)[0].Primary(jobspec.Task(spec)) == task.Unknown
}

// thenRun returns the last part of an alert's advice, for a fix that takes effect only in the job's
// next run. The text tells the operator how to start a run now. If the job cannot be run early, the
// text says that the alert will clear with the next run.
func thenRun(j *state.Job) advice.Text {
	// An operator cannot start an early run of a job that is masked, private or approved by an
	// officer.
	if j.Approved != "" || j.Declared().Guarded() {
		return advice.New("; the alert clears with the job's next run")
	}
	return advice.New("; then run ", advice.Choir("job continue JOB", j.Name))
}
