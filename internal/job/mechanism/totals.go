package mechanism

import "strconv"

// TotalsDelta returns the delta at which to report total privacy spending, given the delta of a
// privacy cap. It returns 1e-5 if the cap's delta is missing or invalid; older logs may have a
// delta above MaxDelta.
func TotalsDelta(ofCap string) float64 {
	if delta, err := strconv.ParseFloat(ofCap, 64); err == nil && delta > 0 && delta <= MaxDelta {
		return delta
	}
	return 1e-5
}
