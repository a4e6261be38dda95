package validate

import (
	"math"

	"choir.example/internal/data/schemas"
)

// percentages tracks the numbers with a per cent sign in a column that reads 10% as 0.1.
type percentages struct {
	// bound is the largest magnitude in the column's range. It is 0 in a draft, and in a column
	// without schemas.Column.Percent.
	bound   float64
	seen    bool    // whether any number had the sign
	line    int     // of the first such number
	nonZero int     // how many of them were not 0
	top     float64 // their largest magnitude
}

// Percentage records that x, a fraction, was written with a per cent sign. Call it instead of
// Amount.
func (c *Column) Percentage(x float64) {
	p := &c.percentages
	p.seen = true
	p.nonZero += oneIf(x != 0)
	p.top = max(p.top, math.Abs(x))
}

// check returns a warning if plain numbers seem to be percentages that lost their sign, and
// otherwise nil. It compares them with the marked and the stored values, or else with the range.
func (p *percentages) check(numbers *histogram, past *History) *Warning {
	if !p.seen && p.bound == 0 {
		return nil
	}
	top := p.top
	for _, stored := range []*histogram{&past.since, &past.before} {
		if stored.n > 0 {
			top = max(top, math.Exp2(float64(stored.top())/2))
		}
	}
	if top == 0 && !p.seen {
		top = p.bound
	}
	// Both limits are above all marked values, so only plain numbers reach them.
	large := numbers.tail(stepOf(schemas.MinImplausible(top)), 1)
	if large.n == 0 && top > 0 {
		// One number such as 0.5 beside 1% may be an outlier, but most of them are not.
		large = numbers.tail(stepOf(10*top)+1, 1)
		if 2*large.n <= numbers.n-p.nonZero {
			return nil
		}
	}
	if large.n == 0 {
		return nil
	}
	if p.bound == 0 && p.nonZero < large.n {
		return &Warning{Kind: Units, Level: Certain, Line: p.line,
			Message: "this number has a % sign, but most others have none and are no fractions",
			Hint:    "correct the cell, or add the sign to every percentage"}
	}
	return &Warning{Kind: Units, Level: Certain, Line: large.line,
		Message: "this number has no % sign, and is too large for a fraction beside the column's " +
			"percentages",
		Hint: "the column reads 10% as 0.1, and 10 as 1000%; add the sign to every percentage"}
}
