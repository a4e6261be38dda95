package columncheck

import (
	"context"
	"slices"
	"strings"

	"choir.example/internal/alerts"
	"choir.example/internal/present/advice"
	"choir.example/internal/present/overview"
	"choir.example/internal/present/schemafit"
)

// OtherUnits describes the columns whose units seem to differ from a job's, and which the owner has
// not confirmed. It returns "" if there are none, or if the job's statistics have not arrived yet.
// It first rescans the table if that has changed.
func (w *Watch) OtherUnits(ctx context.Context, job string) string {
	w.mu.Lock()
	var j *trackedJob
	if at := slices.IndexFunc(w.jobs, func(j *trackedJob) bool { return j.Job == job }); at >= 0 {
		j = w.jobs[at]
	}
	w.mu.Unlock()
	if j == nil || len(j.Usual) == 0 {
		return ""
	}
	w.refresh(ctx, j)
	return w.describeUnits(j)
}

// FollowRestarts forgets a job's typical ranges if the job was restarted since they were computed.
// They may stem from numbers that have been converted since. The node then contributes to the new
// statistics, and compares its numbers with them as in a new job.
func (w *Watch) FollowRestarts(job Job) {
	w.mu.Lock()
	defer w.mu.Unlock()
	tracked := len(w.jobs)
	w.jobs = slices.DeleteFunc(w.jobs,
		func(j *trackedJob) bool { return j.Job == job.Name && j.Restarts < job.Restarts })
	if len(w.jobs) < tracked {
		w.save(job.Name)
	}
}

func (w *Watch) describeUnits(j *trackedJob) string {
	w.mu.Lock()
	defer w.mu.Unlock()
	var parts []string
	for _, outlier := range j.found.Odd[:min(len(j.found.Odd), schemafit.MaxNamed)] {
		parts = append(parts, "in column "+outlier.Column+", "+outlier.How)
	}
	return strings.Join(parts, "; ")
}

// unitAlerts returns an alert if the last scan has found columns in other units.
func (w *Watch) unitAlerts(j *trackedJob) []alerts.Alert {
	how := w.describeUnits(j)
	if how == "" {
		return nil
	}
	table := j.schema.Name
	a := alerts.Alert{Code: overview.Drift, Table: table, Model: j.Model,
		Text: "the units seem to differ from those of job " + j.Job + ": " + how}
	if j.Waits {
		a.Code = overview.Excluded
		a.Text = "the node waits for you, because " + a.Text
	}
	return []alerts.Alert{a.WithFix("if the numbers are right, run ",
		advice.Choir("data confirm --table TABLE", table),
		". If they use another unit, such as cents, delete those imports with ",
		advice.Choir("data delete IMPORT"), ", convert the numbers, and import them again. ",
		"After any node has converted its numbers, ask the operator to ", j.renewal())}
}

// renewal says how the operator replaces a job's statistics.
func (j *trackedJob) renewal() advice.Text {
	if j.Recurs && j.Waits {
		return advice.New("run ", advice.Choir("job restart JOB", j.Job))
	}
	return advice.New("run ", advice.Choir("job stop JOB", j.Job),
		", and to submit the job file with a new name and model: ", j.Model)
}
