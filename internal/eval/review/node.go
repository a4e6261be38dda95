package review

import (
	"math"
	"math/big"

	"choir.example/internal/eval"
)

const (
	// voteZScore is the number of standard errors from which a node calls a model worse.
	voteZScore = 2
	// minMaskedBandRows is the fewest rows in a band of a masked review. The sum and the squares of
	// fewer would give each row's loss. More would blur the ages of small nodes.
	minMaskedBandRows = 3
)

// NodeReview is the review of one node.
type NodeReview struct {
	Rows       [Bands]int64 // see Review
	WindowRows int64
	NewRows    int64
	Ages       [][Bands]eval.Sample // of each model's losses
	Gains      []eval.Comparison    // of each candidate with the served model
	MinEffect  eval.MinEffect       // for the votes on Gains; see Loss.MinEffect
	Columns    []int64              // ColumnsLen counts
}

// Scalars returns what the node sends. Under masks, thin bands join older ones: a coordinator sees
// the sum of a few nodes, and only the largest of them may have rows in a narrow band.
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

// set rounds a node's sums. It keeps the variance from falling below 0.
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

// mergeThinBands moves each band into the next older one until it has enough. So the newest bands
// never hold older rows than they should. If the oldest rows are too few, the band before them
// joins them.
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
