package validate

import (
	"math"
	"slices"
)

// Changes collects the values that a file adds or replaces in one column. It is used for tables
// with a key column, where each file may repeat all existing rows. In such a file, the unchanged
// rows far outnumber the others and would hide errors in them. New and changed values are therefore
// validated separately.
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
// For a table with a key column, CheckColumn runs first and checks the scale of the whole file. It
// does not report its warning, but saves it in r.Held. The result of CheckChanges replaces that
// saved warning.
func (r *Review) CheckChanges(name string, n *Changes, asIs bool) *Warning {
	past, held := r.Past[name], func(w Warning) bool { return w.Column == name }
	if past == nil || n.after.n >= maxChanged && slices.ContainsFunc(r.Held, held) {
		return nil
	}
	r.Held = slices.DeleteFunc(r.Held, held)
	w, rows := past.checkJump(&n.added, nil), "in the new rows, "
	// The changed rows may not be typical of the table. For example, the largest accounts change
	// most often. So first compare the new values of those rows with their old values. Compare them
	// with the whole table only if their scale has changed.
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
