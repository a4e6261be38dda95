package columncheck

import (
	"reflect"
	"slices"

	"choir.example/internal/alerts"
	"choir.example/internal/data/schemas"
	"choir.example/internal/job/tablespec"
	"choir.example/internal/present/advice"
	"choir.example/internal/present/overview"
)

// labelConflict describes how a job's label differs from its table's.
type labelConflict struct {
	How string
	// Statuses holds the table's true, false and pending values. Once they have changed, the
	// conflict is outdated.
	Statuses [3][]string
}

func statusesOf(table *schemas.Schema) [3][]string {
	label := table.LabelColumn()
	return [3][]string{label.OneOf, label.NoneOf, label.Pending}
}

// tableSchema returns the schema of a job's table, or nil if there is none.
func (w *Watch) tableSchema(job *schemas.Schema) *schemas.Schema {
	table, err := w.tables.For(job)
	if err != nil {
		return nil
	}
	return table.Schema()
}

// FollowLabel records whether a job's label differs from its table's. If it does, the job is
// tracked although the node declines it, so that Alerts reports the difference.
func (w *Watch) FollowLabel(job Job) {
	var conflict *labelConflict
	table := w.tableSchema(job.Schema)
	if how := tablespec.LabelConflict(table, job.Schema, job.Statuses); how != "" {
		conflict = &labelConflict{how, statusesOf(table)}
		w.follow(job, nil)
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, j := range w.jobs {
		if j.Job == job.Name && !reflect.DeepEqual(j.Conflict, conflict) {
			j.Conflict = conflict
			w.save(j.Job)
		}
	}
}

// labelAlerts returns an alert if the node declines a job because of its label.
func (w *Watch) labelAlerts(j *trackedJob) []alerts.Alert {
	w.mu.Lock()
	conflict := j.Conflict
	w.mu.Unlock()
	table := w.tableSchema(j.schema)
	if conflict == nil || table == nil {
		return nil
	}
	if now := statusesOf(table); !slices.EqualFunc(now[:], conflict.Statuses[:], slices.Equal) {
		return nil
	}
	a := alerts.Alert{Code: overview.Excluded, Table: table.Name, Model: j.Model,
		Text: "the node declines job " + j.Job + ", whose label differs: " + conflict.How}
	return []alerts.Alert{a.WithFix("if the table is right, ask the operator to change the job. ",
		"Otherwise delete the table and its rows with ", advice.Choir("data drop TABLE", table.Name),
		", create the job's table with ", advice.Choir("data schema --accept"),
		", and import the files again")}
}
