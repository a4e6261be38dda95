package mechanism

import "strconv"

// TotalsDelta returns the differential privacy delta at which the total epsilon of several jobs is
// reported. Its argument is the delta of the configured privacy limit, as text. TotalsDelta returns
// that delta if it is valid, and 1e-5 otherwise. Older logs can contain an invalid delta, such as
// one above MaxDelta.
func TotalsDelta(ofCap string) float64 {
	if delta, err := strconv.ParseFloat(ofCap, 64); err == nil && delta > 0 && delta <= MaxDelta {
		return delta
	}
	return 1e-5
}
