package monitor

import (
	"cmp"
	"encoding/json"
	"fmt"
	"slices"
	"time"

	"choir.example/internal/job/capability"
	"choir.example/internal/job/jobspec"
	"choir.example/internal/present/advice"
	"choir.example/internal/present/format"
	"choir.example/internal/present/overview"
	"choir.example/internal/present/schemafit"
	"choir.example/internal/state"
	choirv1 "choir.example/proto/choir/v1"
)

// A recurring job often recovers by itself, so it normally raises an alert only after minFailedRuns
// consecutive failed runs. However, one failed run is enough if the job waits longer than
// quickRetry before it retries, as a private job does.
const (
	minFailedRuns = 3
	quickRetry    = 5 * time.Minute
)

// checkJob raises the alerts for a job. It raises at most one alert on each of these topics: the
// job's progress, a pending change to its settings, and its schema. Further alerts list the nodes
// that the job excludes. A job that a person has paused, stopped or halted raises no alerts.
func (a *assessor) checkJob(j *state.Job) {
	s, spec := a.State, j.MustSpec()
	if j.IsQuery() {
		spec.Model = ""
	}
	add := func(kind, text string, fix advice.Text, nodes ...string) {
		a.addForJob(&choirv1.Concern{Kind: kind, Model: spec.Model, Job: j.Name,
			Text: " " + text}, fix, "", nodes...)
	}
	if j.State == state.JobFailed || j.State == state.JobFinished && spec.EveryMs > 0 {
		if j.Halted == "" && !a.isSuperseded(j, spec.Model) {
			add(overview.Job, "has "+j.State+": "+j.Why().Cause(), fixForEndedJob(j))
		}
		return
	}
	if held, ok := s.HeldRelease(j); ok && awaitsRelease(s, j, held) {
		add(overview.Stalled, fmt.Sprintf("made release %d, which is held because %s", held.Version,
			held.Hold.Why), advice.New("to serve it anyway, run ",
			advice.Choir("model release MODEL --version N", held.Model, held.Version), "; to discard it, run ",
			advice.Choir("model delete MODEL --version N", held.Model, held.Version)))
	} else if j.State == state.JobFinished && !a.isSuperseded(j, spec.Model) {
		if made, ok := s.Made(j); ok && made.Withheld() != "" {
			add(overview.Stalled, "has published no release: "+made.Withheld(), advice.New(
				addValidationRows, ", then run ", advice.Choir("job continue JOB --rounds 1", j.Name),
				"; or run ", advice.Choir("job delete JOB", j.Name)))
		}
	}
	if j.State == state.JobPaused && j.PausedForProtection && !a.isSuperseded(j, spec.Model) {
		fix := advice.New("submit a job with the stronger protection under a new name; or undo the ",
			"change to the job file and run ", advice.Choir("job resume JOB", j.Name))
		text := "was paused because its job file required stronger privacy protection than the job has"
		// Only stronger secure aggregation can be added by an update.
		if j.Update != nil && strengthensMasks(j) {
			text = "is paused, and its update to stronger secure aggregation has not taken effect"
			why, next := s.WhyUpdateWaits(j)
			fix = advice.New("the job's update waits ", why, "; ", next)
		}
		add(overview.Stalled, text, fix)
	}
	if j.State != state.JobRunning || j.Stopping {
		return
	}
	a.checkExcluded(j, spec.Model)
	stall := a.stallOf(j)
	approve := advice.New("ask an officer to run ", advice.Choir("job approve JOB", j.Name))
	show := advice.Choir("job show JOB", j.Name)
	switch unapproved, due := s.WhyUnapproved(j, a.Now), a.dueSince(j); {
	case s.LacksMasks(j) != "":
		add(overview.Job, "cannot start a round: "+s.LacksMasks(j),
			advice.New("run ", stopCommand(j), ", then submit a job with secure aggregation"))
	case unapproved != "":
		add(overview.Approval, unapproved, approve)
	case a.lacksSets(j): // the cases below would report its symptoms
	case a.missingPins(j) != nil:
		a.stalledByPins = append(a.stalledByPins, j.Name)
	case j.Ending.Failed >= minFailedRuns,
		j.Ending.Failed > 0 && a.isRunDue(j) && j.Wakes-j.Ending.Time > quickRetry.Milliseconds():
		failed := "has failed its last run"
		if j.Ending.Failed > 1 {
			failed = "has failed " + format.Count(j.Ending.Failed, "run") + " in a row"
		}
		add(overview.Job, failed+a.reasonSuffix(j),
			advice.New("run ", show,
				" to see the cause, and fix it; the job retries automatically", peersHint(j)))
	case stall != nil:
		add(overview.Stalled, stall.text, stall.fix, stall.nodes...)
	case due > 0 && a.since(due) > weekend:
		add(overview.Overdue, "has been overdue for "+overview.FormatDuration(a.since(due))+a.reasonSuffix(j),
			advice.New("run ", show, " to see what the job is waiting for, or run ", stopCommand(j)))
	}
	if s.UpdateAwaitsApproval(j) {
		add(overview.Approval, "has an update that is waiting for an officer's approval", approve)
	}
	if left := describeUncovered(j); left != "" && spec.EveryMs > 0 && j.Update == nil {
		add(overview.Schema, "has a schema that does not cover the nodes' rows: "+left,
			advice.New("if the values are correct, ", a.mergeHint(j, j.Shareable...)))
	}
}

// strengthensMasks reports whether a job's pending update enables secure aggregation or raises one
// of its thresholds.
func strengthensMasks(j *state.Job) bool {
	return jobspec.Declare(j.Update.MustSpec()).Masks.LeastSum() > j.Declared().Masks.LeastSum()
}

func stopCommand(j *state.Job) advice.Text { return advice.Choir("job stop JOB", j.Name) }

// mergeHint says how to add the nodes' new values to the schema of a recurring job. It first
// advises waiting if a node proposes values for one of the columns.
func (a *assessor) mergeHint(j *state.Job, columns ...string) advice.Text {
	proposed := slices.ContainsFunc(a.Nodes, func(n Node) bool {
		return slices.ContainsFunc(n.Condition.GetProposals(), func(p *choirv1.ValueProposal) bool {
			return p.Job == j.Name && slices.Contains(columns, p.Column)
		})
	})
	var table struct{ Name string }
	_ = json.Unmarshal(j.MustSpec().Schema, &table) // without a name, the hint has a placeholder
	then := advice.New("run ", schemafit.MergeCommand(j.Name))
	if j.Declared().Family.Has(capability.Trainer) {
		then = advice.New("submit a new job whose schema and trainer model include them")
	}
	return advice.New(schemafit.AwaitProposals(proposed), "ask each owner to run ",
		schemafit.ExportCommand(table.Name), ", then ", then, "; if values are still missing, they are ",
		"rare or look personal, so owners must add --all and review the file")
}

// These are the thresholds for the alert about column values that a job's schema does not cover,
// such as new categories. The alert is raised if at least 30 rows, and at least 1 row in 100, have
// such values.
const minUncoveredRows, uncoveredOneIn = 30, 100

// newItemsOneIn replaces uncoveredOneIn for a basket recommender, whose nodes serve new items.
const newItemsOneIn = 10

// describeUncovered describes the data that a job's schema does not cover, such as new categories.
// It lists only the columns in which enough rows are affected to raise an alert.
func describeUncovered(j *state.Job) string {
	r := j.Review
	if r == nil {
		return ""
	}
	var rows, leftOut int64
	for _, n := range r.Rows {
		rows += n
	}
	if j.Declared().Family.UsesLog {
		if r.LeftOutRows < max(minUncoveredRows, rows/newItemsOneIn) {
			return ""
		}
		return schemafit.DescribeNewItems(r.LeftOutRows)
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

// dueSince returns the time at which a job became overdue, in Unix milliseconds, or 0 if that is
// unknown. It is the later of two times:
//
//   - The due time of the job's oldest unfinished run. A job's first run has no due time, so the
//     time of its latest round is used instead.
//   - The time at which a person last started or resumed the job.
func (a *assessor) dueSince(j *state.Job) int64 {
	moved := a.Dates.progressed[j.Name]
	// The audit log records the date of the job's latest round, but not the time. Assume that the
	// round closed at the end of that day.
	if moved > 0 {
		moved += day.Milliseconds() - moved%day.Milliseconds()
	}
	return max(cmp.Or(a.State.Owed(j), moved), a.Dates.resumed[j.Name])
}

// isSuperseded reports whether another job for the same model was started or resumed after job j.
// Alerts about how j ended are then no longer relevant.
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

func fixForEndedJob(j *state.Job) advice.Text {
	giveUp := advice.New("submit a new job for the model, or remove this job with ",
		advice.Choir("job delete JOB", j.Name))
	if j.Final != "" || j.State != state.JobFailed {
		return giveUp
	}
	return advice.New("fix the cause and run ", advice.Choir("job continue JOB", j.Name), "; or ",
		giveUp)
}

// awaitsRelease reports whether a person must decide about a job's held release. Nobody has to if a
// newer release is served, or if a recurring job has a release of its own and just tries again.
func awaitsRelease(s *state.State, j *state.Job, held state.Release) bool {
	served, _ := s.Newest(held.Model)
	retries := j.Wakes > 0 && served.Job == j.Name
	return served.Version < held.Version && !retries && j.Halted == "" && j.State != state.JobStopped
}
