// Package review implements reviews: the statistics that nodes report in an evaluation round in
// addition to the metrics. A review contains each model's loss by row age, its gain (how much lower
// its loss is than the served model's, on the same rows), and counts of values that do not fit the
// job's schema or statistics. Next uses the review to detect concept drift and plan the next run of
// a recurring job.
//
// Each node computes sums over its own rows (NodeReview). These sums are aggregated exactly, with
// or without secure aggregation, and Layout.Read decodes the result:
//
//	if r.Models[0].Gain.Exceeds(20) { … } // better than the served model by two standard errors
package review

import (
	"choir.example/internal/eval"
)

// Bands is the number of age bands into which a node divides its rows. Band 0 holds the newest
// rows.
const Bands = 25

// BandEnd returns the fraction of a node's rows, in millionths, that are in the given band or a
// newer one. The oldest band ends at 100 % of the rows, the band two places newer at 50 %, the band
// four places newer at 25 %, and so on.
func BandEnd(band int) uint32 {
	older := Bands - 1 - band
	return [2]uint32{1_000_000, 707_107}[older%2] >> (older / 2)
}

// Review is the sum of the nodes' reviews. It is treated as immutable once it has been built.
type Review struct {
	Nodes uint32 `json:",omitempty"` // number of nodes that contributed validation rows
	// Exponent sets the unit of all Moments in the review to 2^Exponent nats. For a numeric label,
	// the unit is 2^Exponent times the label's variance according to the first model's statistics.
	Exponent int32 `json:",omitempty"`

	Rows []int64 `json:",omitempty"` // training and validation rows in each band, newest first
	// the candidates, followed by the served model if there is one
	Models  []Model  `json:",omitempty"`
	Columns []Column `json:",omitempty"` // columns with a non-zero count, worst first

	LeftOutRows int64 `json:",omitempty"` // rows that the job's schema excludes
	CheckedRows int64 `json:",omitempty"` // recent rows that were checked against the statistics
	WindowRows  int64 `json:",omitempty"` // rows in the training window
	// rows that arrived after the plan's validation window was set (Plan.Judge.At)
	NewRows int64 `json:",omitempty"`
}

// Model holds the review results of one model.
type Model struct {
	// Ages holds the moments of the loss on the validation rows in each age band. Bands with too
	// few rows have been merged into older bands.
	Ages []eval.Moments `json:",omitempty"`
	// Gain holds the moments of the per-row gain in the validation window: the served model's loss
	// minus this model's loss.
	Gain       eval.Moments `json:",omitzero"`
	WorseNodes uint32       `json:",omitempty"` // nodes on which this model is significantly worse
	// how many of the rows counted in Gain are on those nodes
	WorseRows int64  `json:",omitempty"`
	Nodes     uint32 `json:",omitempty"` // nodes that compared this model with the served one
}

// Column counts the values in one column that a job cannot use unchanged.
type Column struct {
	Name        string
	LeftOutRows int64 `json:",omitempty"` // rows excluded because of their value in this column
	// values treated as missing or clipped to the schema's range
	LeftOutValues int64 `json:",omitempty"`
	Beyond        int64 `json:",omitempty"` // checked values outside the range of the statistics
}
