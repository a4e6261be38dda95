package validate

import (
	"math"
	"slices"
)

// Changes collects the values that a file adds or replaces in one column of a table with a key.
// These values are validated separately from the unchanged ones. A file that repeats the whole
// table has far more unchanged rows than new ones, so errors in the new rows would not show in the
// statistics of the whole file.
type Changes struct {
	added         histogram
	before, after histogram // old and new values of changed rows
}

// maxChanged limits the number of changed values that are tracked. If a file changes more values
// than this, any error in them is already visible in the statistics of the whole file.
const maxChanged = 10_000

// Add records the column's value in a new row.
func (n *Changes) Add(line int, x float64) { n.added.observe(line, x) }

// Replace records the column's old and new value in a replaced row.
func (n *Changes) Replace(line int, before, after float64) {
	if before != after && !math.IsNaN(after) && n.after.n < maxChanged {
		n.before.observe(line, before)
		n.after.observe(line, after)
	}
}

// CheckChanges returns a warning if a column's new or changed values differ greatly in scale from
// its earlier values. Otherwise it returns nil.
//
// If the table has a key column, CheckColumn has already checked the scale of the whole file, and
// has saved any warning in r.Held without reporting it. The result of CheckChanges replaces that
// saved warning.
func (r *Review) CheckChanges(name string, n *Changes, asIs bool) *Warning {
	past, held := r.Past[name], func(w Warning) bool { return w.Column == name }
	if past == nil || n.after.n >= maxChanged && slices.ContainsFunc(r.Held, held) {
		return nil
	}
	r.Held = slices.DeleteFunc(r.Held, held)
	w, rows := past.checkJump(&n.added, nil), "in the new rows, "
	// The changed rows may not be typical of the table. For example, the largest accounts change
	// most often. So compare the changed rows with the table only if their new values differ in
	// scale from their own old values.
	moved := n.before.n == 0 || math.Abs(n.after.all().mean-n.before.all().mean) >= jumpSteps ||
		n.after.compare(&n.before, &histogram{}) != nil
	if moved && (w == nil || w.Level == Possible) {
		if changed := past.checkJump(&n.after, nil); changed != nil {
			w, rows = changed, "in the changed rows, "
		}
	}
	note := r.Notes[name]
	if !asIs {
		note.Jumped, note.Part = false, false
	}
	if w != nil {
		w.Column, w.Message = name, rows+w.Message
		r.recordJump(name, w, asIs, &note)
	}
	r.setNote(name, note)
	return w
}
