package validate

import "math"

// Pending counts the stored numbers that a warning refers to, so that the warning can be cleared
// once they are corrected. It contains no row values.
type Pending struct {
	// Rows is the count of flagged numbers. It is 0 if the warning is not about numbers.
	Rows   int  `json:"rows"`
	Small  bool `json:"small,omitempty"`  // the numbers are too small or missing, not too large
	Mended int  `json:"mended,omitempty"` // number of flagged values that have been corrected
}

// Corrects reports whether replacing a value (before) with a new one (after) undoes the flagged
// jump in scale. The value must change by a factor of at least eight, which is more than price
// changes or refunds cause.
func (p Pending) Corrects(before, after float64) bool {
	const factor = 8
	before, after = math.Abs(before), math.Abs(after)
	if p.Small {
		before, after = after, before
	}
	// The comparison is negated so that it is also true for NaN. Replacing a number that is too
	// large with a missing value therefore counts as a correction, as does filling in a missing
	// one.
	return p.Rows > 0 && before > 0 && !(factor*after > before)
}

// Ended reports whether at least 90% of the flagged numbers have been corrected. The rest may have
// been correct all along, such as a large order among amounts in cents.
func (p Pending) Ended() bool { return p.Rows > 0 && 10*p.Mended >= 9*p.Rows }

// withRows sets the count of numbers that the warning refers to, and returns w.
func (w *Warning) withRows(rows int) *Warning {
	w.Pending.Rows = rows
	return w
}
