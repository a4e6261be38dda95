package dp

import (
	"fmt"
	"math"
)

// Calibrate returns the smallest noise multiplier, in multiples of 0.00001, whose privacy loss is
// at most epsilon. The callback returns the epsilon for a noise multiplier, and its result must
// decrease as the multiplier grows.
func Calibrate(epsilon float64, account func(float64) (float64, error)) (float64, error) {
	if !(epsilon > 0) || math.IsInf(epsilon, 1) {
		return 0, fmt.Errorf("epsilon is %v; expected a finite number greater than 0", epsilon)
	}
	const scale, maxSigma = 1e5, 1e6
	minEpsilon, err := account(maxSigma)
	if err != nil {
		return 0, err
	}
	if minEpsilon > epsilon {
		return 0, fmt.Errorf("no noise multiplier up to one million achieves epsilon %v; the smallest "+
			"achievable epsilon is %v", epsilon, math.Ceil(minEpsilon*1e4)/1e4)
	}
	low, high := 0.0, maxSigma*scale
	for high-low > 1 {
		middle := max(low+1, math.Floor(math.Sqrt(max(low, 1)*high)))
		spent, err := account(middle / scale)
		if err != nil {
			return 0, err
		}
		if spent <= epsilon {
			high = middle
		} else {
			low = middle
		}
	}
	return high / scale, nil
}
