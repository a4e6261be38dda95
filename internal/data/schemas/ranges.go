package schemas

import (
	"cmp"
	"math"
	"strconv"
)

// PaddedRange returns a range with round endpoints that contains [low, high] with some margin.
func PaddedRange(low, high float64) (from, to float64) {
	const margin = .1
	if low >= 0 && high <= 1 {
		return 0, 1
	}
	span := cmp.Or(high-low, math.Abs(high))
	step := math.Pow(10, math.Floor(math.Log10(span)))
	from = math.Floor((low-margin*span)/step) * step
	if low >= 0 && low <= span {
		from = 0
	}
	to = math.Ceil((high+margin*span)/step) * step
	return min(RoundDigits(from), low), max(RoundDigits(to), high)
}

// RoundDigits rounds x to 12 significant digits, which removes floating-point noise.
func RoundDigits(x float64) float64 {
	x, _ = strconv.ParseFloat(strconv.FormatFloat(x, 'g', 12, 64), 64)
	return x + 0 // adding 0 turns -0 into 0
}

// RoundUp rounds x up to the next number in the series 1, 2, 5, 10, 20, 50 and so on.
func RoundUp(x float64) float64 {
	for step := 1.; ; step *= 10 {
		for _, n := range []float64{1, 2, 5} {
			if n*step >= x {
				return n * step
			}
		}
	}
}
