package validate

import "math"

// Pending counts the stored numbers of a column that a warning is about, so that the warning can
// end when they are corrected. It holds no value.
type Pending struct {
	// the flagged numbers; 0 if the warning is not about numbers
	Rows   int  `json:"rows"`
	Small  bool `json:"small,omitempty"`  // they are too small or missing, and not too large
	Mended int  `json:"mended,omitempty"` // those that were corrected since
}

// Corrects reports whether a number that replaces another undoes the flagged jump. Prices move and
// refunds are booked, but not by a factor of eight.
func (p Pending) Corrects(before, after float64) bool {
	const factor = 8
	before, after = math.Abs(before), math.Abs(after)
	if p.Small {
		before, after = after, before
	}
	return p.Rows > 0 && before > 0 && !(factor*after > before) // after may be missing
}

// Ended reports whether the numbers are corrected. A tenth may stay: a large order among cents was
// counted with them, and was right.
func (p Pending) Ended() bool { return p.Rows > 0 && 10*p.Mended >= 9*p.Rows }

// withRows notes how many numbers a warning is about.
func (w *Warning) withRows(rows int) *Warning {
	w.Pending.Rows = rows
	return w
}
