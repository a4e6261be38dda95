package monitor

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"choir.example/coordinator/state"
	"choir.example/internal/eval/review"
	"choir.example/internal/present/format"
	"choir.example/internal/present/overview"
	"choir.example/internal/present/schemafit"
	choirv1 "choir.example/proto/choir/v1"
)

// minFailedRuns in a row raise an alert. Fewer do only if the next try is more than quickRetry
// away, as in a private job: a recurring job often recovers by itself.
const (
	minFailedRuns = 3
	quickRetry    = 5 * time.Minute
)

// checkJob adds at most one concern about a job's progress, one about its update and one about its
// schema, and those about nodes that it excludes. A job that a person has paused, stopped or halted
// has none.
func (a *assessor) checkJob(j *state.Job) {
	s, spec := a.State, j.MustSpec()
	if j.IsQuery() {
		spec.Model = ""
	}
	add := func(kind, text, fix string, nodes ...string) {
		a.add(&choirv1.Concern{Kind: kind, Model: spec.Model, Job: j.Name,
			Text: "job " + j.Name + " " + text, Cure: fix}, nodes...)
	}
	if j.State == state.JobFailed || j.State == state.JobFinished && spec.EveryMs > 0 {
		if j.Halted == "" && !a.isSuperseded(j, spec.Model) {
			add(overview.Job, "has "+j.State+": "+j.Why().String(), fixForEndedJob(j))
		}
		return
	}
	if j.State == state.JobFinished && !a.isSuperseded(j, spec.Model) {
		if made, ok := s.Made(j); ok && made.Withheld() != "" {
			add(overview.Stalled, "has released nothing: "+made.Withheld(), fmt.Sprintf(
				"%s, and run choir job continue %s --rounds 1; or choir job delete %[2]s",
				addValidationRows, j.Name))
		}
	}
	if j.State == state.JobPaused && j.PausedForProtection && !a.isSuperseded(j, spec.Model) {
		fix := "submit a job of another name with that protection; or undo the edit, and run " +
			"choir job resume " + j.Name
		if j.Update != nil {
			fix = "its update waits " + s.WhyUpdateWaits(j)
		}
		add(overview.Stalled, "is paused, because its file asks for more protection than it has", fix)
	}
	if j.State != state.JobRunning || j.Stopping {
		return
	}
	a.checkExcluded(j, spec.Model)
	stall := a.stallOf(j)
	approve := "an officer runs choir job approve " + j.Name
	switch unapproved, due := s.WhyUnapproved(j, a.Now), a.dueSince(j); {
	case s.LacksMasks(j) != "":
		add(overview.Job, "can open no round: "+s.LacksMasks(j),
			"choir job stop "+j.Name+", and submit one with masks")
	case unapproved != "":
		add(overview.Approval, unapproved, approve)
	case j.Ending.Failed >= minFailedRuns,
		j.Ending.Failed > 0 && a.isRunDue(j) && j.Wakes-j.Ending.Time > quickRetry.Milliseconds():
		failed := "has failed its last run"
		if j.Ending.Failed > 1 {
			failed = "has failed " + format.Count(j.Ending.Failed, "run") + " in a row"
		}
		add(overview.Job, failed+a.reasonSuffix(j),
			"remove the cause, which choir job show "+j.Name+" explains; the job tries again by itself")
	case stall != nil:
		add(overview.Stalled, stall.text, stall.fix, stall.nodes...)
	case due > 0 && a.since(due) > weekend:
		add(overview.Overdue, "has been overdue for "+overview.FormatDuration(a.since(due))+a.reasonSuffix(j),
			fmt.Sprintf("give it what it waits for, which choir job show %s explains, or run "+
				"choir job stop %[1]s", j.Name))
	}
	if s.UpdateAwaitsApproval(j) {
		add(overview.Approval, "has an update that waits for an officer's approval", approve)
	}
	if left := describeUncovered(j.Review); left != "" && spec.EveryMs > 0 && j.Update == nil {
		add(overview.Schema, "has a schema that does not cover the nodes' rows: "+left,
			"if the values are right, add them to the schema that the job's file names, and run "+
				"choir job update "+j.Name+" JOBFILE; choir data schema on a node lists its values")
	}
}

// A column that a job cannot use in so many rows, and in one of so many, needs a person: new
// categories stay on their nodes until somebody puts them into the job's schema.
const minUncoveredRows, uncoveredOneIn = 30, 100

// describeUncovered words what a job's schema loses of the columns that need a person. r may be
// nil.
func describeUncovered(r *review.Review) string {
	if r == nil {
		return ""
	}
	var rows, leftOut int64
	for _, n := range r.Rows {
		rows += n
	}
	var columns []schemafit.Column
	for _, c := range r.Columns {
		if c.LeftOutRows+c.LeftOutValues >= max(minUncoveredRows, rows/uncoveredOneIn) {
			columns = append(columns, schemafit.Column{Name: c.Name, Rows: c.LeftOutRows,
				Values: c.LeftOutValues})
			leftOut = max(leftOut, c.LeftOutRows)
		}
	}
	return schemafit.DescribeExcluded(leftOut, columns)
}

func (a *assessor) reasonSuffix(j *state.Job) string {
	if why := a.WhyWaits(j); why != "" {
		return ": " + why
	}
	return ""
}

// dueSince returns from when a job owes a judged model, or in its first run the next round. A
// person who lets it go on starts that time anew. It is 0 if that is unknown.
func (a *assessor) dueSince(j *state.Job) int64 {
	moved := a.Dates.progressed[j.Name]
	if moved > 0 { // the round may have closed at the end of its day
		moved += day.Milliseconds() - moved%day.Milliseconds()
	}
	return max(cmp.Or(a.State.Owed(j), moved), a.Dates.resumed[j.Name])
}

// isSuperseded reports whether another job has taken over an ended job's model.
func (a *assessor) isSuperseded(j *state.Job, model string) bool {
	began := a.Dates.resumed[j.Name]
	for name, other := range a.State.Jobs {
		if name != j.Name && a.Dates.resumed[name] > began && model != "" &&
			other.MustSpec().Model == model {
			return true
		}
	}
	return slices.ContainsFunc(a.State.Releases[model], func(r state.Release) bool {
		return r.Job != j.Name && r.From == 0 && a.Dates.resumed[r.Job] > began
	})
}

func fixForEndedJob(j *state.Job) string {
	giveUp := "submit a new job for its model, or give it up: choir job delete " + j.Name
	if j.Final != "" || j.State != state.JobFailed {
		return giveUp
	}
	return "remove the cause and run choir job continue " + j.Name + "; or " + giveUp
}
