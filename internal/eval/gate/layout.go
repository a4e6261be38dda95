package gate

import (
	"errors"
	"fmt"
	"math"

	"choir.example/internal/eval/review"
)

// In an evaluation round, a node reports how far each variant's predictions are from the full
// model's (see Distance). It sends these distances as integers in its update's `scalars` field,
// after its loss statistics (the review). The distances are split into digits like the review, and
// are masked together with it. A round without a review has no distances.
//
// Older nodes send no scalars, which is treated as zero rows and zero error. proto/wire.md
// describes the format.

const (
	digits = 4
	base   = review.MaxDigit + 1
	// fractionBits is the number of fractional bits in the fixed-point encoding of a sum. The
	// integer part needs up to 34 more bits.
	fractionBits = 50
)

// Layout describes how a node arranges its Distance sums in the list of integers that it sends in
// an evaluation round. The round must list the evaluated models so that each full model is followed
// by its variants. The zero value describes a round that measures no distances.
type Layout struct {
	Models   int // number of full models
	Variants int // number of variants per model, counting the full model; at least 2
	Outputs  int
}

// Candidates returns the number of full models and variants whose predictions are compared. They
// come first in the list of models that the round evaluates.
func (l Layout) Candidates() int { return l.Models * l.Variants }

// scalarsPerModel returns how many integers a node sends for each full model. These integers encode
// how far the predictions of the model's variants are from its own.
func (l Layout) scalarsPerModel() int { return 2 + digits*(l.Outputs+l.Variants) }

// Len returns the number of integers that encode all distances in a node's update.
func (l Layout) Len() int { return l.Models * l.scalarsPerModel() }

// Scalars encodes the distances between one full model and each of its variants, for a node to
// send.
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

// appendNumber converts x to fixed point, splits it into digits that are small enough to send in an
// update, and appends them, least significant first. Every digit has the sign of x.
func appendNumber(to []int64, x float64) []int64 {
	x = math.Round(math.Ldexp(x, fractionBits))
	for range digits {
		to = append(to, int64(math.Mod(x, base)))
		x = math.Trunc(x / base)
	}
	return to
}

// readNumber decodes the i-th number that appendNumber encoded. scalars must start at the section
// that belongs to one full model and its variants.
func readNumber(scalars []int64, i int) (x float64) {
	for k := digits - 1; k >= 0; k-- {
		x = x*base + float64(scalars[2+i*digits+k])
	}
	return math.Ldexp(x, -fractionBits)
}

// Check returns an error if scalars cannot be the sum of valid distances from the given number of
// nodes.
func (l Layout) Check(scalars []int64, nodes int64) error {
	if len(scalars) != l.Len() {
		return fmt.Errorf("invalid comparison of the variants with the full model: got %d scalars; "+
			"expected %d",
			len(scalars), l.Len())
	}
	for i, digit := range scalars {
		at, lowest := i%l.scalarsPerModel(), int64(0)
		// These positions hold sums of predictions, which can be negative, unlike the counts and
		// squares at the other positions.
		if at >= 2+digits && at < 2+digits*(1+l.Outputs) {
			lowest = -nodes * review.MaxDigit
		}
		if digit < lowest || digit > nodes*review.MaxDigit {
			return fmt.Errorf("invalid comparison of the variants with the full model: scalar %d is out "+
				"of range", i)
		}
		if at == 0 && (digit > nodes || scalars[i+1] < digit || scalars[i+1] > digit*maxRecorded) {
			return errors.New("invalid comparison of the variants with the full model: the row count is " +
				"impossible for the number of nodes")
		}
	}
	return nil
}

// Read returns how far each variant's predictions are from the full model's, in millionths (see
// Distance.Millionths). `scalars` is the sum of the integers that the nodes sent, and must have
// passed Check.
//
// A full model's distance is 0. A variant's distance is also reported as 0 if fewer than minNodes
// nodes contributed rows, because their sum could reveal individual nodes' values.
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
