package review

import (
	"math"
	"math/big"

	"choir.example/internal/eval"
)

const (
	// voteZScore is the significance threshold, in standard errors, for a node to report that a new
	// model is worse than the served model on the node's own rows.
	voteZScore = 2
	// minMaskedBandRows is the minimum number of rows in an age band that a node reports in a
	// masked job. With fewer rows, the band's sum and sum of squares would reveal each row's loss.
	// A higher minimum would leave small nodes with too few bands.
	minMaskedBandRows = 3
)

// NodeReview holds the loss statistics and row counts that one node computes in an evaluation
// round, before they are encoded and aggregated.
type NodeReview struct {
	// Rows is the number of training and validation rows in each age band, newest first.
	Rows       [Bands]int64
	WindowRows int64
	NewRows    int64
	// Ages[m][b] summarises the losses of model m on the rows in age band b.
	Ages [][Bands]eval.Sample
	// Gains compares the loss of each new model with that of the served model.
	Gains []eval.Comparison
	// MinEffect is the smallest increase in mean loss for which the node reports that a new model
	// is worse than the served model. See Loss.MinEffect.
	MinEffect eval.MinEffect
	// Columns holds the counts of data problems, as encoded by ColumnCounts.Integers.
	Columns []int64
}

// Scalars encodes the review as the list of integers that the node sends.
//
// Set `masked` if the job uses secure aggregation. Age bands with too few rows are then merged into
// older bands. Secure aggregation alone would not hide the losses in a small band, because this
// node might be the only one with rows in that band.
func (o *NodeReview) Scalars(masked bool) []int64 {
	t := &totals{ages: make([][Bands]bigMoments, len(o.Ages)),
		gains: make([]gainTotals, len(o.Gains)), columns: make([]big.Int, len(o.Columns))}
	t.window.SetInt64(min(o.WindowRows, MaxCount))
	t.recent.SetInt64(min(o.NewRows, MaxCount))
	for i, n := range o.Columns {
		t.columns[i].SetInt64(min(n, MaxCount))
	}
	for i, ages := range o.Ages {
		if masked {
			mergeThinBands(ages[:], eval.Sample.Plus, func(t eval.Sample, _ int) bool {
				return t.Count >= minMaskedBandRows
			})
		}
		for band, tally := range ages {
			t.ages[i][band].set(tally)
		}
	}
	reached := int64(0)
	for band, n := range o.Rows {
		reached = min(reached+t.ages[0][band].count.Int64(), 1)
		t.reached[band].SetInt64(reached)
		t.rows[band].SetInt64(min(n, MaxCount))
	}
	for i, c := range o.Gains {
		t.gains[i].set(c.Gain)
		t.gains[i].nodes.SetInt64(min(c.Rows(), 1))
		if o.VotesWorse(c) {
			t.gains[i].worse.SetInt64(1)
			t.gains[i].worseRows.SetInt64(c.Rows())
		}
	}
	return t.scalars()
}

// VotesWorse reports whether one of Gains shows a new model to be clearly worse than the served
// one.
func (o *NodeReview) VotesWorse(c eval.Comparison) bool { return c.Worse(voteZScore, o.MinEffect) }

// set converts a node's sums to fixed point. It ensures that rounding does not make the variance
// negative.
func (e *bigMoments) set(t eval.Sample) {
	if t.Count == 0 {
		return
	}
	e.count.SetInt64(t.Count)
	t.Squares = min(t.Squares, float64(t.Count)*maxLoss*maxLoss) // counting periods can exceed this
	big.NewFloat(math.Ldexp(t.Sum, fractionBits)).Int(&e.sum)
	big.NewFloat(math.Ldexp(t.Squares, 2*fractionBits)).Int(&e.squares)
	minSquares := new(big.Int).Mul(&e.sum, &e.sum)
	minSquares.Quo(minSquares.Add(minSquares, big.NewInt(t.Count-1)), &e.count)
	if e.squares.Cmp(minSquares) < 0 {
		e.squares.Set(minSquares)
	}
}

// mergeThinBands merges age bands (groups of rows of similar age) that have too few rows. The
// `enough` callback decides whether a band is large enough. Starting with the newest band, each
// small band is merged into the next older one. If the oldest band remains too small, the nearest
// newer band is merged into it. Rows therefore never move to a newer band.
func mergeThinBands[T comparable](bands []T, plus func(T, T) T, enough func(sum T, band int) bool) {
	var none, carried T
	kept, oldest := -1, -1
	for band, own := range bands {
		if own != none {
			oldest = band
		}
		carried, bands[band] = plus(carried, own), none
		if carried != none && enough(carried, band) {
			bands[band], carried, kept = carried, none, band
		}
	}
	if carried == none {
		return
	}
	if kept >= 0 {
		carried, bands[kept] = plus(carried, bands[kept]), none
	}
	bands[oldest] = carried
}
