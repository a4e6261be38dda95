package dp

import (
	"fmt"
	"math"
)

// Calibrate returns the least multiple of .00001 that keeps epsilon as a noise multiplier.
// The function account returns the epsilon of a multiplier, and must fall as that grows.
func Calibrate(epsilon float64, account func(float64) (float64, error)) (float64, error) {
	if !(epsilon > 0) || math.IsInf(epsilon, 1) {
		return 0, fmt.Errorf("epsilon is %v; want a finite number above 0", epsilon)
	}
	const scale, maxSigma = 1e5, 1e6
	minEpsilon, err := account(maxSigma)
	if err != nil {
		return 0, err
	}
	if minEpsilon > epsilon {
		return 0, fmt.Errorf("no noise multiplier up to a million keeps epsilon %v; "+
			"the nearest that can be kept is %v", epsilon, math.Ceil(minEpsilon*1e4)/1e4)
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
