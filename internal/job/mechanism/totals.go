package mechanism

import "strconv"

// TotalsDelta returns the delta at which the total epsilon of several jobs is reported. This is
// normally the delta of the configured limit on privacy spending, which ofCap holds as text. If
// ofCap is empty or invalid, TotalsDelta returns 1e-5. Older logs can contain an invalid delta,
// such as one above MaxDelta.
func TotalsDelta(ofCap string) float64 {
	if delta, err := strconv.ParseFloat(ofCap, 64); err == nil && delta > 0 && delta <= MaxDelta {
		return delta
	}
	return 1e-5
}
