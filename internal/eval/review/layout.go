package review

import (
	"errors"
	"fmt"
	"math/big"
	"slices"

	"choir.example/internal/data/schemas"
)

// A node sends its review as integers in the scalars field of its update. In an update of weight 1,
// each scalar holds 23 bits including the sign. Larger numbers are therefore split into digits,
// least significant first, and each digit carries the number's sign. Adding the nodes' digits
// position by position gives the sum of their numbers. docs/internals/wire.md describes the format.

const (
	digitBits = 22
	// MaxDigit is the largest magnitude of a scalar.
	MaxDigit = 1<<digitBits - 1

	// MaxModels is the maximum number of models in a review: the last round's model, the best
	// round's model and the served model.
	MaxModels = 3
	// MaxCount is the maximum count of rows or values that one node reports.
	MaxCount = 1 << 36
	// maxRows is the maximum number of validation rows per node, the same limit as in an
	// evaluation.
	maxRows = 1 << 20

	// fractionBits is the number of fractional bits in a node's sum of losses. The sum of squares
	// has twice as many. This is precise enough for prediction errors as small as one millionth of
	// the label's standard deviation.
	fractionBits = 46
)

// The number of digits that encode each kind of value.
const (
	smallDigits  = 1 // up to maxRows
	countDigits  = 2 // up to MaxCount
	sumDigits    = 4 // up to maxRows·maxLoss, plus the fractional bits
	squareDigits = 7
)

// Layout describes how the reviews of a round are arranged in an update's scalars. The zero value
// describes a round without reviews.
type Layout struct {
	Schema *schemas.Schema // the job's schema
	Models int             // number of models, from 1 to MaxModels
	Served bool            // whether the last model is the served one; requires Models ≥ 2
}

// LayoutOf returns the layout with the given number of scalars, or the zero Layout if there is
// none.
func LayoutOf(schema *schemas.Schema, scalars int) Layout {
	for models := 1; models <= MaxModels; models++ {
		for _, served := range []bool{false, models > 1} {
			if l := (Layout{schema, models, served}); l.Len() == scalars {
				return l
			}
		}
	}
	return Layout{}
}

// Compared returns the number of models that are compared with the served model. They come first in
// the review.
func (l Layout) Compared() int {
	if l.Served {
		return l.Models - 1
	}
	return 0
}

// totals holds the numbers in one review, or in the sum of several reviews.
type totals struct {
	reached [Bands]big.Int // per band, nodes with validation rows in that band or a newer one
	rows    [Bands]big.Int
	window  big.Int
	recent  big.Int // see Review.NewRows
	ages    [][Bands]bigMoments
	gains   []gainTotals
	columns []big.Int
}

// bigMoments is an arbitrary-precision version of eval.Moments, scaled by fractionBits.
type bigMoments struct{ count, sum, squares big.Int }

type gainTotals struct {
	bigMoments
	nodes, worse, worseRows big.Int
}

func (l Layout) newTotals() *totals {
	return &totals{ages: make([][Bands]bigMoments, l.Models),
		gains: make([]gainTotals, l.Compared()), columns: make([]big.Int, ColumnsLen(l.Schema))}
}

// each calls visit for every number, in wire order.
func (t *totals) each(visit func(number *big.Int, digits int)) {
	moments := func(e *bigMoments) {
		visit(&e.count, smallDigits)
		visit(&e.sum, sumDigits)
		visit(&e.squares, squareDigits)
	}
	for band := range Bands {
		visit(&t.reached[band], smallDigits)
		visit(&t.rows[band], countDigits)
	}
	visit(&t.window, countDigits)
	visit(&t.recent, countDigits)
	for i := range t.ages {
		for band := range Bands {
			moments(&t.ages[i][band])
		}
	}
	for i := range t.gains {
		moments(&t.gains[i].bigMoments)
		visit(&t.gains[i].nodes, smallDigits)
		visit(&t.gains[i].worse, smallDigits)
		visit(&t.gains[i].worseRows, smallDigits)
	}
	for i := range t.columns {
		visit(&t.columns[i], countDigits)
	}
}

// Len returns the number of scalars.
func (l Layout) Len() (n int) {
	if l.Models > 0 {
		l.newTotals().each(func(_ *big.Int, digits int) { n += digits })
	}
	return n
}

// scalars encodes the totals as digits. Every number must be within its bounds.
func (t *totals) scalars() (all []int64) {
	var rest, digit big.Int
	t.each(func(number *big.Int, digits int) {
		rest.Set(number)
		for range digits {
			rest.QuoRem(&rest, big.NewInt(1<<digitBits), &digit)
			all = append(all, digit.Int64())
		}
	})
	return all
}

// Check returns an error if scalars cannot be the sum of valid reviews from the given number of
// nodes.
func (l Layout) Check(scalars []int64, nodes int64) error {
	_, err := l.parse(scalars, nodes)
	return err
}

func (l Layout) parse(scalars []int64, nodes int64) (*totals, error) {
	if len(scalars) != l.Len() {
		return nil, fmt.Errorf("review has %d scalars; expected %d", len(scalars), l.Len())
	}
	for i, digit := range scalars {
		if limit := nodes * MaxDigit; digit > limit || digit < -limit {
			return nil, fmt.Errorf("review: scalar %d is outside ±%d", i, limit)
		}
	}
	t := l.newTotals()
	t.each(func(number *big.Int, digits int) {
		for i := digits - 1; i >= 0; i-- {
			number.Add(number.Lsh(number, digitBits), big.NewInt(scalars[i]))
		}
		scalars = scalars[digits:]
	})
	if err := t.check(nodes); err != nil {
		return nil, fmt.Errorf("review: %w", err)
	}
	return t, nil
}

// check validates the totals. It works for a single review and for a sum of reviews: if each review
// passes, so does their sum.
func (t *totals) check(nodes int64) error {
	counts := slices.Concat([]big.Int{t.window, t.recent}, t.rows[:], t.columns)
	for i := range counts {
		if !inRange(&counts[i], 0, nodes*MaxCount) {
			return errors.New("a count of rows or values is negative or too large")
		}
	}
	var rows [MaxModels]int64
	reached := int64(0)
	for band := range Bands {
		for i := range t.ages {
			e := &t.ages[i][band]
			if !e.valid(nodes*maxRows-rows[i]) || e.sum.Sign() < 0 {
				return fmt.Errorf("invalid evaluation totals: the loss sums of model %d are out of range or "+
					"inconsistent (row age group %d)", i+1, band+1)
			}
			rows[i] += e.count.Int64()
		}
		if !inRange(&t.reached[band], max(reached, min(rows[0], 1)), min(nodes, rows[0])) {
			return fmt.Errorf("invalid evaluation totals: the node count does not match the row count "+
				"(row age group %d)", band+1)
		}
		reached = t.reached[band].Int64()
	}
	for i := range t.gains {
		g := &t.gains[i]
		if !g.valid(min(rows[i], rows[len(t.gains)])) {
			return fmt.Errorf("invalid evaluation totals: the loss differences between model %d and the "+
				"served model are out of range or inconsistent", i+1)
		}
		if n := g.count.Int64(); !inRange(&g.nodes, min(n, 1), min(n, reached)) ||
			!inRange(&g.worse, 0, g.nodes.Int64()) ||
			!inRange(&g.worseRows, 0, n*min(g.worse.Int64(), 1)) {
			return fmt.Errorf("inconsistent vote totals for model %d: the node counts and row counts "+
				"contradict each other", i+1)
		}
	}
	return nil
}

func inRange(x *big.Int, low, high int64) bool {
	return x.IsInt64() && x.Int64() >= low && x.Int64() <= high
}

// valid reports whether these sums could come from a set of values with magnitudes of at most
// maxLoss. The rows argument is the maximum size of that set.
func (e *bigMoments) valid(rows int64) bool {
	if !inRange(&e.count, 0, rows) || e.squares.Sign() < 0 {
		return false
	}
	limit := new(big.Int).Mul(&e.count, big.NewInt(maxLoss*maxLoss))
	limit.Lsh(limit, 2*fractionBits)
	square, bound := new(big.Int).Mul(&e.sum, &e.sum), new(big.Int).Mul(&e.count, &e.squares)
	return e.squares.Cmp(limit) <= 0 && square.Cmp(bound) <= 0
}
