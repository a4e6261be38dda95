package gate

import (
	"errors"
	"fmt"
	"math"

	"choir.example/internal/eval/review"
)

// A node's distances travel behind its review, in the scalars of its update, and like the review in
// digits. So they are masked with it, and only in the rounds that have one. An older node sends no
// scalars, which adds neither rows nor errors. docs/internals/wire.md has the format.

const (
	digits       = 4
	base         = review.MaxDigit + 1
	fractionBits = 50 // bits after the point; the largest sum has 34 before it
)

// Layout describes the distances of an evaluation round. Its candidates begin with the full models,
// each followed by its other variants. The zero value is that of a round without distances.
type Layout struct {
	Models   int // full models
	Variants int // of each, with itself; at least 2
	Outputs  int
}

// Candidates returns the number of candidates, the first ones, that the distances cover.
func (l Layout) Candidates() int { return l.Models * l.Variants }

// scalarsPerModel is the number of scalars of one full model.
func (l Layout) scalarsPerModel() int { return 2 + digits*(l.Outputs+l.Variants) }

// Len returns the number of scalars.
func (l Layout) Len() int { return l.Models * l.scalarsPerModel() }

// Scalars returns what a node sends for the distances of all variants from one full model.
func Scalars(variants []Distance) []int64 {
	first := variants[0]
	all := appendNumber([]int64{int64(min(first.rows, 1)), int64(first.rows)}, first.squares)
	for _, sum := range first.sums {
		all = appendNumber(all, sum)
	}
	for _, d := range variants {
		all = appendNumber(all, d.squaredErrors)
	}
	return all
}

// appendNumber appends the digits of a number, the lowest first, all with its sign.
func appendNumber(to []int64, x float64) []int64 {
	x = math.Round(math.Ldexp(x, fractionBits))
	for range digits {
		to = append(to, int64(math.Mod(x, base)))
		x = math.Trunc(x / base)
	}
	return to
}

// readNumber returns the i-th number of a full model's scalars.
func readNumber(scalars []int64, i int) (x float64) {
	for k := digits - 1; k >= 0; k-- {
		x = x*base + float64(scalars[2+i*digits+k])
	}
	return math.Ldexp(x, -fractionBits)
}

// Check returns an error for scalars that the distances of so many nodes do not add up to.
func (l Layout) Check(scalars []int64, nodes int64) error {
	if len(scalars) != l.Len() {
		return fmt.Errorf("distances of %d scalars, want %d", len(scalars), l.Len())
	}
	for i, digit := range scalars {
		at, lowest := i%l.scalarsPerModel(), int64(0)
		if at >= 2+digits && at < 2+digits*(1+l.Outputs) { // sums of values have a sign
			lowest = -nodes * review.MaxDigit
		}
		if digit < lowest || digit > nodes*review.MaxDigit {
			return fmt.Errorf("distances: scalar %d is out of bounds", i)
		}
		if at == 0 && (digit > nodes || scalars[i+1] < digit || scalars[i+1] > digit*maxRecorded) {
			return errors.New("distances: the rows do not fit their nodes")
		}
	}
	return nil
}

// Read returns each candidate's distance in a sum of checked scalars, as Distance.Millionths does.
// It is 0 for full models, and if fewer than minNodes nodes have compared rows, because such a sum
// would not hide them.
func (l Layout) Read(scalars []int64, minNodes int64) []uint32 {
	all := make([]uint32, l.Candidates())
	for m := range l.Models {
		own := scalars[m*l.scalarsPerModel():]
		if own[0] < minNodes {
			continue
		}
		d := Distance{rows: float64(own[1]), squares: readNumber(own, 0)}
		for k := range l.Outputs {
			d.sums = append(d.sums, readNumber(own, 1+k))
		}
		for v := 1; v < l.Variants; v++ {
			d.squaredErrors = readNumber(own, l.Outputs+v)
			all[m*l.Variants+v] = d.Millionths()
		}
	}
	return all
}
