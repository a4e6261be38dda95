package columncheck

import (
	"reflect"

	"choir.example/internal/alerts"
	"choir.example/internal/data/schemas"
	"choir.example/internal/job/tablespec"
	"choir.example/internal/present/advice"
	"choir.example/internal/present/overview"
)

// tableSchema returns the schema of a job's table, or nil if there is none.
func (w *Watch) tableSchema(job *schemas.Schema) *schemas.Schema {
	table, err := w.tables.For(job)
	if err != nil {
		return nil
	}
	return table.Schema()
}

// FollowLabel records a job's label if it differs from its table's. The job is then tracked
// although the node declines it, so that Alerts reports the difference.
func (w *Watch) FollowLabel(job Job) {
	label := tablespec.LabelOf(job.Schema, job.Statuses)
	if label.Conflict(w.tableSchema(job.Schema)) == "" {
		label = nil
	} else {
		w.follow(job, nil)
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, j := range w.jobs {
		if j.Job == job.Name && !reflect.DeepEqual(j.Label, label) {
			j.Label = label
			w.save(j.Job)
		}
	}
}

// labelAlerts returns an alert if the node declines a job because of its label.
func (w *Watch) labelAlerts(j *trackedJob) []alerts.Alert {
	w.mu.Lock()
	label := j.Label
	w.mu.Unlock()
	table := w.tableSchema(j.schema)
	if label == nil || label.Conflict(table) == "" {
		return nil
	}
	a := alerts.Alert{Code: overview.Excluded, Table: table.Name, Model: j.Model,
		Text: "the node declines job " + j.Job + ", whose label differs: " + label.Conflict(table)}
	accept := advice.New("run ", advice.Choir("data schema --accept"), ", and import the files again")
	if label.StatusConflict(table) != "" { // a stored label no longer has its status
		accept = advice.New("delete the table's imports with ", advice.Choir("data delete IMPORT"), ", ",
			accept)
	}
	return []alerts.Alert{a.WithFix("if the table is right, ask the operator to change the job. ",
		"Otherwise ", accept)}
}
