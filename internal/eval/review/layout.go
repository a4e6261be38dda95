package review

import (
	"errors"
	"fmt"
	"math/big"
	"slices"

	"choir.example/internal/data/schemas"
)

// A node's review travels as the scalars of its update. An update of weight 1 has room for 23 bits
// in each, so a larger number is split into digits, the lowest first, all with its sign. Sums of
// digits give the sum of the numbers. docs/internals/wire.md has the format.

const (
	digitBits = 22
	// MaxDigit is the largest magnitude of a scalar.
	MaxDigit = 1<<digitBits - 1

	// MaxModels is the most models in a review: the last round's, the best round's, the served one.
	MaxModels = 3
	// MaxCount is the most that one node counts of rows or values.
	MaxCount = 1 << 36
	// maxRows is the most validation rows of one node, as in an evaluation.
	maxRows = 1 << 20

	// fractionBits is the bits after the point in a node's sum of losses; their squares have twice
	// as many. So an error of a millionth of the label's deviation still shows.
	fractionBits = 46
)

// The digits of each kind of number.
const (
	smallDigits  = 1 // up to maxRows
	countDigits  = 2 // up to MaxCount
	sumDigits    = 4 // up to maxRows·maxLoss, and the fraction
	squareDigits = 7
)

// Layout describes the reviews of a round. The zero value is that of a round without any.
type Layout struct {
	Schema *schemas.Schema // of the job
	Models int             // from 1 to MaxModels
	Served bool            // whether the last of two or more is the served model
}

// LayoutOf returns the layout that has so many scalars, or else the zero one.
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

// Compared returns the number of models, the first ones, that are compared with the served one.
func (l Layout) Compared() int {
	if l.Served {
		return l.Models - 1
	}
	return 0
}

// totals are the numbers of one review, or of the sum of several.
type totals struct {
	reached [Bands]big.Int // nodes with validation rows in a band or a newer one
	rows    [Bands]big.Int
	window  big.Int
	recent  big.Int // see Review.NewRows
	ages    [][Bands]bigMoments
	gains   []gainTotals
	columns []big.Int
}

// bigMoments is Moments in fixed point.
type bigMoments struct{ count, sum, squares big.Int }

type gainTotals struct {
	bigMoments
	nodes, worse, worseRows big.Int
}

func (l Layout) newTotals() *totals {
	return &totals{ages: make([][Bands]bigMoments, l.Models),
		gains: make([]gainTotals, l.Compared()), columns: make([]big.Int, ColumnsLen(l.Schema))}
}

// each visits the numbers in the order in which they travel.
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

// scalars splits the numbers into digits. They must be within their bounds.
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

// Check returns an error for scalars that the reviews of so many nodes do not add up to.
func (l Layout) Check(scalars []int64, nodes int64) error {
	_, err := l.parse(scalars, nodes)
	return err
}

func (l Layout) parse(scalars []int64, nodes int64) (*totals, error) {
	if len(scalars) != l.Len() {
		return nil, fmt.Errorf("review of %d scalars, want %d", len(scalars), l.Len())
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

// check has only rules that hold for a sum if they hold for its parts.
func (t *totals) check(nodes int64) error {
	counts := slices.Concat([]big.Int{t.window, t.recent}, t.rows[:], t.columns)
	for i := range counts {
		if !inRange(&counts[i], 0, nodes*MaxCount) {
			return errors.New("a count of rows or values is out of bounds")
		}
	}
	var rows [MaxModels]int64
	reached := int64(0)
	for band := range Bands {
		for i := range t.ages {
			e := &t.ages[i][band]
			if !e.valid(nodes*maxRows-rows[i]) || e.sum.Sign() < 0 {
				return fmt.Errorf("no rows have the losses of model %d in band %d", i+1, band+1)
			}
			rows[i] += e.count.Int64()
		}
		if !inRange(&t.reached[band], max(reached, min(rows[0], 1)), min(nodes, rows[0])) {
			return fmt.Errorf("the nodes of band %d do not fit its rows", band+1)
		}
		reached = t.reached[band].Int64()
	}
	for i := range t.gains {
		g := &t.gains[i]
		if !g.valid(min(rows[i], rows[len(t.gains)])) {
			return fmt.Errorf("no rows have the gains of model %d", i+1)
		}
		if n := g.count.Int64(); !inRange(&g.nodes, min(n, 1), min(n, reached)) ||
			!inRange(&g.worse, 0, g.nodes.Int64()) ||
			!inRange(&g.worseRows, 0, n*min(g.worse.Int64(), 1)) {
			return fmt.Errorf("the votes on model %d do not fit its rows", i+1)
		}
	}
	return nil
}

func inRange(x *big.Int, low, high int64) bool {
	return x.IsInt64() && x.Int64() >= low && x.Int64() <= high
}

// valid reports whether up to so many numbers of at most maxLoss have these sums.
func (e *bigMoments) valid(rows int64) bool {
	if !inRange(&e.count, 0, rows) || e.squares.Sign() < 0 {
		return false
	}
	limit := new(big.Int).Mul(&e.count, big.NewInt(maxLoss*maxLoss))
	limit.Lsh(limit, 2*fractionBits)
	square, bound := new(big.Int).Mul(&e.sum, &e.sum), new(big.Int).Mul(&e.count, &e.squares)
	return e.squares.Cmp(limit) <= 0 && square.Cmp(bound) <= 0
}
