package validate

import (
	"fmt"
	"math"
	"time"

	"choir.example/internal/data/schemas"
)

// Negatives counts the negative values of a label that is a duration. Drafts and imports both ask
// about them.
type Negatives struct {
	Count  int
	Values int     // number of all durations
	Lowest float64 // in seconds
	Dates  bool    // the durations are computed from a start and an end
}

// AreFew reports whether the negative durations are mistakes, and not values to predict. A draft
// leaves them outside the label's range, so a job reads them as 0.
func (n Negatives) AreFew() bool {
	const valuesPerNegative = 20
	return n.Count <= max(1, n.Values/valuesPerNegative)
}

// AreHarmless reports whether 0 is right for all of them. An end on the day of its start may lack
// its time of day.
func (n Negatives) AreHarmless() bool {
	return n.Count == 0 || n.AreFew() && n.Dates && n.Lowest > -(24*time.Hour).Seconds()
}

// Finding says how many durations are negative.
func (n Negatives) Finding() string {
	return fmt.Sprintf("the duration is negative in %d of %d rows", n.Count, n.Values)
}

// NegativesHint says how to remove negative durations that are mistakes.
const NegativesHint = "correct or empty those cells, or name a placeholder with --missing VALUE"

func (n *Negatives) observe(seconds float64) {
	if math.IsNaN(seconds) {
		return
	}
	n.Values++
	if seconds < 0 {
		n.Count++
		n.Lowest = min(n.Lowest, seconds)
	}
}

// durationLabel validates the sign of a file's labels. The zero value accepts every file.
type durationLabel struct {
	unit   float64 // in seconds; 0 if the column is no duration label
	signed bool    // the label's min was negative before the file
	grows  bool    // imports widen the label's range
	line   int     // first line with a negative duration
	found  Negatives
}

func newDurationLabel(s *schemas.Schema, c *schemas.Column) durationLabel {
	if c.Name != s.Label || c.Duration == "" {
		return durationLabel{}
	}
	return durationLabel{unit: schemas.DurationUnit(c.Duration).Seconds(), signed: c.Min < 0,
		grows: s.Grow, found: Negatives{Dates: c.Since != ""}}
}

func (d *durationLabel) observe(line int, x float64) {
	if d.unit == 0 {
		return
	}
	d.found.observe(x * d.unit)
	if x < 0 && d.line == 0 {
		d.line = line
	}
}

// Sign says who made a duration label's min negative. A mistake in a file widens the range of a
// growing table, but not that of its jobs. Of two values, the higher one holds.
type Sign int

// The values of Sign. It is 0 for other columns, and in the imports of version 6.
const (
	signNone     Sign = iota + 1 // the min is not negative
	signIntended                 // the node owner did
	signWidened                  // an import did
)

// sign returns the label's Sign after the file.
func (d *durationLabel) sign(past *History) Sign {
	switch {
	case d.unit == 0:
		return 0
	case !d.signed && d.found.Count > 0:
		return signWidened
	case !d.signed:
		return signNone
	case past.sign != 0:
		return max(past.sign, signIntended)
	case !d.grows, past.negatives.Values < minHistory, !past.negatives.AreFew():
		return signIntended
	}
	return signWidened
}

// check returns a warning if training may read a negative duration wrongly as 0, and otherwise nil.
// It records the label's Sign in note.
func (d *durationLabel) check(past *History, note *Note) *Warning {
	note.Sign = d.sign(past)
	// Some stored rows count too, because a small file can exceed the usual share at random.
	const storedRows = 200
	pooled := d.found
	pooled.Values += min(past.negatives.Values, storedRows)
	if note.Sign == signIntended || pooled.AreHarmless() {
		return nil
	}
	return &Warning{Kind: Negative, Level: Certain, Line: d.line,
		Message: d.found.Finding() + ", and would count as 0 unless the job's min is negative",
		Hint:    NegativesHint}
}
