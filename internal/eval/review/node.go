package review

import (
	"math"
	"math/big"

	"choir.example/internal/eval"
)

const (
	// voteZScore is the significance threshold, in standard errors, at which a node reports
	// ("votes") that a model is worse than the served model.
	voteZScore = 2
	// minMaskedBandRows is the minimum number of rows in a band of a masked review. With fewer
	// rows, the sum and the sum of squares would reveal each row's loss. A higher minimum would
	// make the age bands of small nodes too coarse.
	minMaskedBandRows = 3
)

// NodeReview holds one node's review before it is encoded and aggregated.
type NodeReview struct {
	Rows       [Bands]int64 // see Review.Rows
	WindowRows int64
	NewRows    int64
	Ages       [][Bands]eval.Sample // losses per model and age band
	Gains      []eval.Comparison    // comparison of each candidate with the served model
	// threshold for voting that a candidate is worse; see Loss.MinEffect
	MinEffect eval.MinEffect
	Columns   []int64 // the result of ColumnCounts.Integers
}

// Scalars encodes the review for the node to send. In a masked job (masked is true), age bands with
// too few rows are merged into older bands. Masking alone does not protect those rows: a
// coordinator sees the sum over only a few nodes, and only the largest of them may have rows in a
// narrow band.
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
		if c.Worse(voteZScore, o.MinEffect) {
			t.gains[i].worse.SetInt64(1)
			t.gains[i].worseRows.SetInt64(c.Rows())
		}
	}
	return t.scalars()
}

// set converts a node's sums to fixed point. It ensures that rounding does not make the variance
// negative.
func (e *bigMoments) set(t eval.Sample) {
	if t.Count == 0 {
		return
	}
	e.count.SetInt64(t.Count)
	big.NewFloat(math.Ldexp(t.Sum, fractionBits)).Int(&e.sum)
	big.NewFloat(math.Ldexp(t.Squares, 2*fractionBits)).Int(&e.squares)
	minSquares := new(big.Int).Mul(&e.sum, &e.sum)
	minSquares.Quo(minSquares.Add(minSquares, big.NewInt(t.Count-1)), &e.count)
	if e.squares.Cmp(minSquares) < 0 {
		e.squares.Set(minSquares)
	}
}

// mergeThinBands merges age bands that have too few rows. Starting at the newest, it merges each
// band into the next older one until the enough callback accepts the sum. Rows only move to older
// bands, so a band never contains rows that are too old for it. If the oldest rows are still too
// few, the last accepted band is merged into them.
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
