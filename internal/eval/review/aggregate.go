package review

import (
	"math/big"

	"choir.example/internal/eval"
)

const (
	// minPublishedBandRows is the minimum number of rows in a published age band. A band with fewer
	// rows is merged with other bands. The minimum does not apply if only one band has rows.
	minPublishedBandRows = 10

	// squareBits is the maximum number of bits in a model's sum of squared losses over all rows.
	// The limit ensures that adding eval.Moments values cannot overflow.
	squareBits = 56
	// minExponent and maxExponent are the limits of Review.Exponent, which sets the unit of the
	// aggregated losses. At minExponent, aggregation loses no precision.
	minExponent, maxExponent = eval.GridBits - fractionBits, 32
)

// Read decodes a review from the summed scalars of the given number of updates.
//
// A sum over fewer than minNodes nodes could reveal individual nodes' values. Read therefore:
//
//   - returns nil if fewer than minNodes nodes have validation rows;
//   - omits a model's comparison with the served model if fewer than minNodes nodes contributed to
//     it;
//   - merges the newest age bands until they include rows from minNodes nodes.
func (l Layout) Read(scalars []int64, updates, minNodes int64) (*Review, error) {
	t, err := l.parse(scalars, updates)
	minNodes = max(minNodes, 1)
	if err != nil || t.reached[Bands-1].Int64() < minNodes {
		return nil, err
	}
	r := &Review{Nodes: uint32(t.reached[Bands-1].Int64()), Exponent: t.exponent(),
		Rows: toInt64s(t.rows[:]), WindowRows: t.window.Int64(), NewRows: t.recent.Int64(),
		Models: make([]Model, l.Models)}
	r.readColumns(l.Schema, toInt64s(t.columns))
	for i := range r.Models {
		m := &r.Models[i]
		for band := range Bands {
			m.Ages = append(m.Ages, t.ages[i][band].toMoments(r.Exponent))
		}
		mergeThinBands(m.Ages, eval.Moments.Plus, func(sum eval.Moments, band int) bool {
			return sum.Count >= minPublishedBandRows && t.reached[band].Int64() >= minNodes
		})
		if i < len(t.gains) && t.gains[i].nodes.Int64() >= minNodes {
			g := &t.gains[i]
			m.Gain, m.Nodes = g.toMoments(r.Exponent), uint32(g.nodes.Int64())
			m.WorseNodes, m.WorseRows = uint32(g.worse.Int64()), g.worseRows.Int64()
		}
	}
	return r, nil
}

func toInt64s(numbers []big.Int) (all []int64) {
	for i := range numbers {
		all = append(all, numbers[i].Int64())
	}
	return all
}

// exponent chooses Review.Exponent, which sets the unit of the aggregated losses. It returns the
// smallest value, and thus the finest unit, at which all sums fit into the int64 fields of
// eval.Moments.
func (t *totals) exponent() int32 {
	bits := 0
	for i := range t.ages {
		var all big.Int
		for band := range Bands {
			all.Add(&all, &t.ages[i][band].squares)
		}
		bits = max(bits, all.BitLen())
	}
	for i := range t.gains {
		bits = max(bits, t.gains[i].squares.BitLen())
	}
	// `excess` is the number of bits by which the largest sum of squares would exceed squareBits if
	// the exponent were 0. Adding 1 to the exponent makes that sum two bits shorter.
	excess := bits - (2*fractionBits - eval.GridBits) - squareBits
	return int32(max((excess+1)>>1, minExponent))
}

// toMoments converts e to an eval.Moments in units of 2^exponent. It rounds the sum towards 0, and
// it rounds up the sum of squares, so that the variance cannot become negative.
func (e *bigMoments) toMoments(exponent int32) eval.Moments {
	one := big.NewInt(1)
	unit := new(big.Int).Lsh(one, uint(fractionBits-eval.GridBits+exponent))
	sum := new(big.Int).Quo(&e.sum, unit)
	unit.Lsh(one, uint(2*fractionBits-eval.GridBits+2*exponent))
	squares := new(big.Int).Add(&e.squares, unit)
	squares.Quo(squares.Sub(squares, one), unit)
	return eval.Moments{Count: e.count.Int64(), Sum: sum.Int64(), Squares: squares.Int64()}
}
