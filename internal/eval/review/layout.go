package review

import (
	"errors"
	"fmt"
	"math/big"
	"slices"

	"choir.example/internal/data/schemas"
)

// A node sends its review (its loss statistics) as a list of integers, in the `scalars` field of
// its update. These integers are small: in an update with weight 1, each holds only 23 bits
// including the sign. A larger number is therefore split into several integers, called digits,
// least significant first. Each digit has the same sign as the number. To sum the nodes' numbers,
// add their digits position by position. proto/wire.md describes the format.

const (
	digitBits = 22
	// MaxDigit is the largest absolute value of each integer that a node sends. Larger numbers are
	// split into several such digits.
	MaxDigit = 1<<digitBits - 1

	// MaxModels is the maximum number of models whose losses a node reports in one evaluation
	// round. They are the last round's model, the best round's model and the served model.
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

// Large numbers are sent as several digits of digitBits bits each. These constants give the number
// of digits for each kind of value.
const (
	smallDigits  = 1 // digits for a count of at most maxRows
	countDigits  = 2 // digits for a count of at most MaxCount
	sumDigits    = 4 // digits for a fixed-point sum of losses, which is at most maxRows × maxLoss
	squareDigits = 7
)

// Layout describes how a node's review (its loss statistics from an evaluation round) is arranged
// in the scalars field of its update. The zero value describes a round in which nodes send no
// review.
type Layout struct {
	Schema *schemas.Schema // the job's schema
	Models int             // number of models, from 1 to MaxModels
	// Served is true if the last evaluated model is the release that nodes currently serve. The
	// Models field must then be at least 2.
	Served bool
}

// Compared returns the number of new models that are compared with the served model. The new models
// come first in the list of evaluated models.
func (l Layout) Compared() int {
	if l.Served {
		return l.Models - 1
	}
	return 0
}

// totals holds the counts and loss sums that one node reports in an evaluation round, or their sums
// over several nodes.
type totals struct {
	// reached[i] is the number of nodes that have validation rows in age band i or a newer band.
	reached [Bands]big.Int
	rows    [Bands]big.Int
	window  big.Int
	recent  big.Int // number of newly arrived rows; see Review.NewRows
	ages    [][Bands]bigMoments
	gains   []gainTotals
	columns []big.Int
}

// bigMoments is an arbitrary-precision version of eval.Moments. The sum is a fixed-point number
// with fractionBits fractional bits, and the sum of squares has twice as many.
type bigMoments struct{ count, sum, squares big.Int }

type gainTotals struct {
	bigMoments
	nodes, worse, worseRows big.Int
}

func (l Layout) newTotals() *totals {
	return &totals{ages: make([][Bands]bigMoments, l.Models),
		gains: make([]gainTotals, l.Compared()), columns: make([]big.Int, ColumnsLen(l.Schema))}
}

// each calls visit for every number in t, in the order in which the numbers are sent. It also
// passes the number of digits that encode each one.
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

// Len returns the number of integers that encode a review with this layout.
func (l Layout) Len() (n int) {
	if l.Models > 0 {
		l.newTotals().each(func(_ *big.Int, digits int) { n += digits })
	}
	return n
}

// scalars encodes the totals as the list of integers that a node sends, splitting each number into
// digits. Every number must fit into the digits that are reserved for it.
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

// check returns an error if the totals could not have come from the given number of nodes. It works
// both for one node's totals and for a sum over nodes: if each node's totals pass, so does their
// sum.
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
					"inconsistent (age band %d)", i+1, band+1)
			}
			rows[i] += e.count.Int64()
		}
		if !inRange(&t.reached[band], max(reached, min(rows[0], 1)), min(nodes, rows[0])) {
			return fmt.Errorf("invalid evaluation totals: the node count does not match the row count "+
				"(age band %d)", band+1)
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

// valid reports whether the count, sum and sum of squares could have come from real per-row losses
// or loss differences. The count must not exceed `rows`, and no value may exceed maxLoss in
// magnitude.
func (e *bigMoments) valid(rows int64) bool {
	if !inRange(&e.count, 0, rows) || e.squares.Sign() < 0 {
		return false
	}
	limit := new(big.Int).Mul(&e.count, big.NewInt(maxLoss*maxLoss))
	limit.Lsh(limit, 2*fractionBits)
	square, bound := new(big.Int).Mul(&e.sum, &e.sum), new(big.Int).Mul(&e.count, &e.squares)
	return e.squares.Cmp(limit) <= 0 && square.Cmp(bound) <= 0
}
