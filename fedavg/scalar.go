package fedavg

import (
	"fmt"
	"math"

	"choir.example/model"
)

// A strategy can send single numbers (scalars) with an update. Each scalar is rounded to a multiple
// of 2^-23 and stored as an integer. Multiplying that integer by the update's weight could exceed
// the allowed range. The integer is therefore split into two digits in base 2^23, which are
// separate elements of Update.Scalars. The server sums each digit separately and then recombines
// the two sums exactly.
const (
	scalarDigits = 2
	scalarBase   = MaxQ           // base of the two digits; also the integer that represents 1.0
	MaxScalar    = scalarBase / 2 // maximum magnitude of a scalar
)

// scalarParts returns the two digits of a scalar, each multiplied by the update's weight.
func scalarParts(scalar float64, weight int64) (high, low int64, err error) {
	if math.IsNaN(scalar) || math.IsInf(scalar, 0) {
		return 0, 0, fmt.Errorf("is %v: %w", scalar, model.ErrDiverged)
	}
	if math.Abs(scalar) > MaxScalar {
		return 0, 0, fmt.Errorf("is %v; expected a magnitude of at most %v", scalar, MaxScalar)
	}
	q := int64(math.RoundToEven(scalar * scalarBase))
	return weight * (q >> 23), weight * (q & (scalarBase - 1)), nil
}

// scalarMean computes the weighted mean of scalars from the sums of their weighted digits.
func scalarMean(high, low, weight int64) float64 {
	return (float64(high) + float64(low)/scalarBase) / float64(weight)
}
