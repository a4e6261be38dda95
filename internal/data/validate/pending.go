package validate

import "math"

// Pending counts the stored values that a validation warning has flagged, so that the warning can
// be cleared once they are corrected. It holds only counts, not the values themselves.
type Pending struct {
	// Rows is the number of values that the warning flagged. It is 0 if the warning is not about
	// numeric values.
	Rows int `json:"rows"`
	// true if the flagged values are too small or missing; false if too large
	Small     bool `json:"small,omitempty"`
	Corrected int  `json:"mended,omitempty"` // number of flagged values that have been corrected
}

// Corrects reports whether replacing the value `before` with `after` corrects a flagged error of
// scale, such as a wrong unit. The value must change by a factor of at least eight, so that price
// changes and refunds do not count as corrections.
func (p Pending) Corrects(before, after float64) bool {
	const factor = 8
	before, after = math.Abs(before), math.Abs(after)
	if p.Small {
		before, after = after, before
	}
	// The comparison is negated so that the result is also true for NaN (a missing value). Clearing
	// a value that was too large therefore counts as a correction. So does filling in a missing
	// value.
	return p.Rows > 0 && before > 0 && !(factor*after > before)
}

// Ended reports whether at least 90% of the flagged values have been corrected. It does not require
// all of them, because some may have been correct from the start, such as a genuinely large order.
func (p Pending) Ended() bool { return p.Rows > 0 && 10*p.Corrected >= 9*p.Rows }

// withRows records how many values the warning has flagged, and returns w.
func (w *Warning) withRows(rows int) *Warning {
	w.Pending.Rows = rows
	return w
}
