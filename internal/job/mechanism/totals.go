package mechanism

import "strconv"

// TotalsDelta returns the delta at which to report total privacy spending. ofCap is the delta of
// the privacy cap (the limit on total spending), as text. If that delta is missing or invalid,
// TotalsDelta returns 1e-5. An invalid delta can occur in older logs, where it may exceed MaxDelta.
func TotalsDelta(ofCap string) float64 {
	if delta, err := strconv.ParseFloat(ofCap, 64); err == nil && delta > 0 && delta <= MaxDelta {
		return delta
	}
	return 1e-5
}
