// Package review implements reviews: the extra statistics that nodes report in an evaluation round.
// A review contains:
//
//   - each model's loss, broken down by the age of the rows;
//   - each model's gain, which is the served model's loss minus this model's loss;
//   - counts of values that do not fit the job's schema or column statistics.
//
// The function [Next] uses a review to detect concept drift and plan the next run of a recurring
// job.
//
// Each node computes sums over its own rows (NodeReview). These sums are aggregated exactly, with
// or without secure aggregation, and Layout.Read decodes the result:
//
//	if r.Models[0].Gain.Exceeds(20) { … } // better than the served model by two standard errors
package review

import (
	"choir.example/internal/eval"
)

// Bands is the number of age bands. A node sorts its rows into these bands by age, and reports its
// losses for each band separately. Band 0 holds the newest rows.
const Bands = 25

// BandEnd returns the fraction of a node's rows that are in the given age band or a newer one, in
// millionths. The result is 100% for the oldest band, 50% for the band two places newer, 25% for
// the band four places newer, and so on.
func BandEnd(band int) uint32 {
	older := Bands - 1 - band
	return [2]uint32{1_000_000, 707_107}[older%2] >> (older / 2)
}

// Review holds the loss statistics and the counts of data problems from an evaluation round, summed
// over all nodes. It must not be modified once it has been built.
type Review struct {
	Nodes uint32 `json:",omitempty"` // number of nodes that contributed validation rows
	// Exponent sets the unit of the losses in Models, which is 2^Exponent nats. For a numeric
	// label, the losses are squared errors, and the unit is 2^Exponent times the label's variance.
	// That variance comes from the first model's column statistics.
	Exponent int32 `json:",omitempty"`

	// Rows is the number of training and validation rows in each age band, newest first.
	Rows []int64 `json:",omitempty"`
	// Models holds the results of the new models that could be released, followed by those of the
	// served model if there is one.
	Models []Model `json:",omitempty"`
	// Columns lists the columns that have data problems, worst first.
	Columns []Column `json:",omitempty"`

	// LeftOutRows is the number of rows that were excluded because they do not fit the job's
	// schema.
	LeftOutRows int64 `json:",omitempty"`
	// CheckedRows is the number of recent rows whose values were compared with the range of the
	// job's column statistics.
	CheckedRows int64 `json:",omitempty"`
	// WindowRows is the number of rows in the range that the run trains on (Plan.Train).
	WindowRows int64 `json:",omitempty"`
	// NewRows is the number of rows that arrived after the run's validation rows were selected. The
	// time of that selection is Plan.Validation.At.
	NewRows int64 `json:",omitempty"`
}

// Model holds one model's loss statistics from an evaluation round, summed over all nodes.
type Model struct {
	// Ages summarises the model's loss on the validation rows, with one element for each age band,
	// newest first. Bands with too few rows have been merged into older bands.
	Ages []eval.Moments `json:",omitempty"`
	// Gain summarises how much lower this model's loss is than the served model's loss, on the
	// run's validation rows. A positive mean shows that this model is better.
	Gain eval.Moments `json:",omitzero"`
	// WorseNodes is the number of nodes on which this model is significantly worse than the served
	// model.
	WorseNodes uint32 `json:",omitempty"`
	// WorseRows is the number of compared rows on the nodes that found this model significantly
	// worse than the served model.
	WorseRows int64 `json:",omitempty"`
	// Nodes is the number of nodes that compared this model with the served model.
	Nodes uint32 `json:",omitempty"`
}

// Column counts the data problems in one column: values that do not fit the job's schema or its
// column statistics.
type Column struct {
	Name        string
	LeftOutRows int64 `json:",omitempty"` // rows excluded because of their value in this column
	// LeftOutValues is the number of values that did not fit the schema, and were treated as
	// missing or clipped to the schema's range.
	LeftOutValues int64 `json:",omitempty"`
	// Beyond is the number of recent values that were outside the range of the job's column
	// statistics.
	Beyond int64 `json:",omitempty"`
}

// Within returns the model's losses in the age bands that lie inside a window of recent rows.
func (m Model) Within(w Window) (sum eval.Moments) {
	for band, losses := range m.Ages {
		if BandEnd(band) <= w.Newest {
			sum = sum.Plus(losses)
		}
	}
	return sum
}
