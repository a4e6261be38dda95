package monitor

import (
	"fmt"
	"slices"

	"choir.example/coordinator/internal/rounds"
	"choir.example/coordinator/state"
	"choir.example/internal/job/jobspec"
	"choir.example/internal/present/format"
	"choir.example/internal/present/overview"
	"choir.example/internal/reasons"
	"choir.example/model/task"
)

const addValidationRows = "import more rows on the nodes, so that their validation rows include " +
	"each label value"

// stall says why a running job cannot start a round or cannot release.
type stall struct {
	text, fix string // text follows the job's name
	nodes     []string
}

// stallOf returns nil for a job that works, or rests after a run that was evaluated.
func (a *assessor) stallOf(j *state.Job) *stall {
	o := a.Outlooks[j.Name]
	switch {
	case o.Update != "" && j.Update.AwaitsRegrouping():
		return &stall{text: "opens no round before its switch to masks",
			fix: "choir job regroup " + j.Name + ", which first says what that reveals"}
	case o.Update != "":
		return &stall{text: o.Update, fix: "give the update what it waits for"}
	case o.NoSet != "":
		return &stall{text: "cannot release: " + o.NoSet, fix: rounds.FixForNoSet}
	case a.State.WhySetsUnfit(j) != "":
		return &stall{text: "opens no round: " + a.State.WhySetsUnfit(j),
			fix: "choir job regroup " + j.Name + ", which first says what that reveals"}
	case o.Budget != "" && j.MustSpec().EveryMs > 0: // other jobs end by themselves
		return &stall{text: "cannot start a round: " + o.Budget,
			fix: "wait until spent days leave its window, or run choir job stop " + j.Name}
	case j.Wakes == 0:
		return a.tooFewNodes(j)
	case j.Update != nil && o.NextRun <= a.Now.UnixMilli() && o.Quorum == "":
		return nil // a run with other settings is about to begin
	case a.isOnHold(j):
		_, reason := a.State.Result(j)
		return &stall{text: "starts no run: " + reason, fix: "remove the cause" + thenRun(j)}
	case o.Quorum != "" && a.isRunDue(j):
		return a.unlessStarting(&stall{text: "cannot release: " + o.Quorum, nodes: o.Missing,
			fix: "start the missing nodes; the job then tries again by itself"})
	case j.Ending.Outcome == state.RunHeld && a.isRunDue(j):
		return &stall{text: "cannot release: " + j.Why().String(), nodes: o.Missing,
			fix: "start the missing nodes, or " + addValidationRows + "; the job tries again by itself"}
	case j.Ending.Outcome == state.RunLost && !j.Plan.Trial && a.wasNotEvaluated(j):
		_, reason := a.State.Result(j)
		return &stall{text: "could not evaluate its last run: " + reason,
			fix: addValidationRows + thenRun(j)}
	}
	return nil
}

// tooFewNodes is stallOf for a run that is under way.
func (a *assessor) tooFewNodes(j *state.Job) *stall {
	o := a.Outlooks[j.Name]
	if o.Available >= o.Needed {
		return nil
	}
	text := fmt.Sprintf("cannot start a round: it needs %s, and %d can take part",
		format.Count(o.Needed, "node"), o.Available)
	fix := "start the missing nodes; if they run, choir job show " + j.Name + " says why they " +
		"take no part"
	switch {
	case o.WholeSets:
		text = fmt.Sprintf("cannot release: it needs %d nodes in complete fixed sets, and has %d",
			o.Needed, o.Available)
		fix += "; if they are gone permanently, see choir job regroup " + j.Name
	case o.Available+len(o.Missing) < o.Needed:
		fix = "enrol more nodes that the job may invite"
		if !j.Declared().Masks.On || o.Needed > j.SmallestSet() {
			fix += "; or run choir job stop " + j.Name + ", and submit a job with a lower minimum_cohort"
		}
	}
	if len(o.Missing) > 0 {
		text += "; it lacks " + overview.Nodes(o.Missing)
	}
	return a.unlessStarting(&stall{text, fix, o.Missing})
}

// unlessStarting returns nil if absent nodes may be about to connect to a new coordinator process.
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

// isRunDue reports whether an ordinary run is due. After a trial, none is.
func (a *assessor) isRunDue(j *state.Job) bool { return j.Ending.Owed <= a.Now.UnixMilli() }

// isOnHold reports whether the served release keeps a resting job from training. Such a job skips
// its run, records a reason, and moves Wakes past the run that it owes. Failed and held runs do
// that too, and so does an update of a private job.
func (a *assessor) isOnHold(j *state.Job) bool {
	e := j.Ending
	skipped := e.Owed > 0 && j.Wakes > max(e.Owed, a.Now.UnixMilli()) && e.Failed+e.Held == 0 &&
		j.Why().Is(reasons.OnHold)
	return skipped || a.State.HeldByRecall(j)
}

// wasNotEvaluated reports whether a lost run's model has no metric, rather than a worse one.
func (a *assessor) wasNotEvaluated(j *state.Job) bool {
	if j.Served.IsZero() { // with nothing to beat, it is released and then withheld
		made, ok := a.State.Made(j)
		return ok && made.Withheld() != ""
	}
	spec := j.MustSpec()
	winner, _, ok := j.Winner(spec)
	if !ok || len(winner.Evaluations) == 0 {
		return false
	}
	metrics := winner.Evaluations[0].Figures(jobspec.Task(spec))
	return len(metrics) == 0 || metrics[0] == task.Unknown
}

// thenRun ends a fix that takes effect with a job's next run.
func thenRun(j *state.Job) string {
	if j.Approved != "" || j.Declared().Guarded() { // it keeps its calendar
		return "; the alert ends with the job's next run"
	}
	return "; then run choir job continue " + j.Name
}
