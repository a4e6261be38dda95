package review

import (
	"cmp"
	"reflect"
	"slices"

	"choir.example/internal/data/schemas"
)

// This file relates a job's schema to that of a served model which another job or a push has made.
// Nodes give that model its own inputs on the job's rows, and score it with the job's label.

// IgnoredInput returns an input of the served model that the job's schema ignores, or "".
func IgnoredInput(job, served *schemas.Schema) string {
	if !schemas.NewTerms(job, served).Related() {
		return ""
	}
	for _, c := range served.FeatureColumns() {
		if source := cmp.Or(c.Of, c.Name); slices.Contains(job.Ignore, source) {
			return source
		}
	}
	return ""
}

// LateHistory returns a history feature of the served model if the job's history ends earlier, or "".
// Stored rows still yield that feature, so no model of the job could match the served one.
func LateHistory(job, served *schemas.Schema) string {
	first := slices.IndexFunc(served.Columns, func(c schemas.Column) bool { return c.FromHistory })
	if first < 0 || job.History == nil || !schemas.NewTerms(job, served).Related() {
		return ""
	}
	horizon, _ := schemas.HorizonAndStep(job.History)
	servedHorizon, _ := schemas.HorizonAndStep(served.History)
	if horizon > servedHorizon || schemas.LabelDelay(job) > schemas.LabelDelay(served) {
		return served.Columns[first].Name
	}
	return ""
}

// WhyIncomparable says why nodes cannot evaluate the served model on the job's rows, or returns "".
func WhyIncomparable(job, served *schemas.Schema) string {
	switch {
	case job.Name != served.Name:
		return "it reads table " + served.Name
	case job.Label != served.Label:
		return "it predicts " + served.Label
	case !schemas.NewTerms(job, served).Related() || !reflect.DeepEqual(job.Image, served.Image):
		return "its label or a column has another meaning"
	case HistoryRetimed(job, served):
		return "it has another horizon, step, totals or label delay"
	case Comparable(job, served):
		return ""
	case slices.ContainsFunc(served.FeatureColumns(), hasEncoder):
		return "it has a text encoder, and the job has another encoder or lacks one of its columns"
	case served.Gathers():
		return "it reads a sequence, and the job lacks one of its columns"
	}
	return ""
}

func hasEncoder(c schemas.Column) bool { return c.Digest != "" }

// DroppedLabel returns a class or item that the served model predicts and the job lacks, or "". Rows
// with it count as misses for both models, which would hide the job's loss.
func DroppedLabel(job, served *schemas.Schema) string {
	listed := map[string]bool{}
	for _, value := range job.LabelColumn().Categories {
		listed[value] = true
	}
	for _, value := range served.LabelColumn().Categories {
		if !listed[value] {
			return value
		}
	}
	return ""
}

// OwnInputs returns the served model's schema with the job's label. It returns nil if the job's
// rows have all columns and values that the model reads, or if it reads sequences of the label.
func OwnInputs(job, served *schemas.Schema) *schemas.Schema {
	covered := func(c schemas.Column) bool {
		return !c.Feature() || c.Name == served.Label ||
			slices.ContainsFunc(job.Columns, func(o schemas.Column) bool {
				o.Required = c.Required // both models get the job's rows in any case
				return o.Name == c.Name && o.Covers(&c)
			})
	}
	lacks := slices.ContainsFunc(served.Columns, func(c schemas.Column) bool { return !covered(c) })
	if !lacks || served.Gathers() {
		return nil
	}
	own := *served
	own.Columns = slices.Clone(served.Columns)
	*own.LabelColumn() = *job.LabelColumn()
	return &own
}
