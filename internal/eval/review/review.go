// Package review has the statistics that nodes report in an evaluation round besides the metrics:
// each model's loss by row age, its paired gain over the served model, and counts of values that do
// not fit the schema. From them, Next plans the next run of a recurring job.
//
// Each node sums over its own rows, and the sums of all nodes add up exactly, masked or not:
//
//	if r.Models[0].Gain.Exceeds(20) { … } // better than the served model by two standard errors
package review

import (
	"choir.example/internal/eval"
)

// Bands is the number of bands of age into which a node sorts its rows.
const Bands = 25

// BandEnd returns the share of a node's rows, in millionths, that lie in a band or a newer one. The
// last band ends with all rows, and two bands halve the share.
func BandEnd(band int) uint32 {
	older := Bands - 1 - band
	return [2]uint32{1_000_000, 707_107}[older%2] >> (older / 2)
}

// Review is the sum of the nodes' reviews. It never changes once it is made.
type Review struct {
	Nodes uint32 `json:",omitempty"` // that have validation rows in it
	// The unit of all Moments is 2^Exponent nat. For a numeric label it is so many squares of the
	// label's deviation, by the first model's statistics.
	Exponent int32 `json:",omitempty"`

	Rows    []int64  `json:",omitempty"` // training and validation rows in each band, newest first
	Models  []Model  `json:",omitempty"` // the contenders, and then the served model if there is one
	Columns []Column `json:",omitempty"` // only those with a count above 0, the worst first

	LeftOutRows int64 `json:",omitempty"` // rows that the job's schema leaves out
	CheckedRows int64 `json:",omitempty"` // the newest rows, which were compared with the statistics
	WindowRows  int64 `json:",omitempty"` // rows in the window of training
	NewRows     int64 `json:",omitempty"` // rows that came after the time of the judging window
}

// Model says how one model did.
type Model struct {
	// of the loss on the validation rows of each band. Thin bands have joined older ones.
	Ages []eval.Moments `json:",omitempty"`
	// of the served model's loss less this one's, row by row in the judging window
	Gain       eval.Moments `json:",omitzero"`
	WorseNodes uint32       `json:",omitempty"` // nodes on which it is significantly worse
	WorseRows  int64        `json:",omitempty"` // the rows in Gain that those nodes have
	Nodes      uint32       `json:",omitempty"` // nodes that compared the two
}

// Column counts the values of a column that a job cannot use as they are.
type Column struct {
	Name          string
	LeftOutRows   int64 `json:",omitempty"` // rows that are left out for their value
	LeftOutValues int64 `json:",omitempty"` // values that count as unknown, or are cut to the range
	Beyond        int64 `json:",omitempty"` // checked values beyond what the statistics have seen
}
