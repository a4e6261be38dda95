package mechanism

import "strconv"

// TotalsDelta returns the delta at which to state totals, given that of a cap. Older logs may have
// a cap above MaxDelta.
func TotalsDelta(ofCap string) float64 {
	if delta, err := strconv.ParseFloat(ofCap, 64); err == nil && delta > 0 && delta <= MaxDelta {
		return delta
	}
	return 1e-5
}
