package validate

import (
	"math"
	"slices"
)

// Changes is what a file changes in one column of a table with a key. An export of the whole
// history hides a night's rows among those that the table has, and these are not to be checked
// again.
type Changes struct {
	added         histogram
	before, after histogram // of the values that are replaced by others
}

// maxChanged bounds the work. So many changed values show in the whole file.
const maxChanged = 10_000

// Add takes the number of a new row.
func (n *Changes) Add(line int, x float64) { n.added.observe(line, x) }

// Replace takes the number of a replaced row, and its successor.
func (n *Changes) Replace(line int, before, after float64) {
	if before != after && !math.IsNaN(after) && n.after.n < maxChanged {
		n.before.observe(line, before)
		n.after.observe(line, after)
	}
}

// CheckChanges returns the warning about a column's changes, or nil. It takes the place of the one
// in Held.
func (r *Review) CheckChanges(name string, n *Changes, asIs bool) *Warning {
	past, held := r.Past[name], func(w Warning) bool { return w.Column == name }
	if past == nil || n.after.n >= maxChanged && slices.ContainsFunc(r.Held, held) {
		return nil
	}
	r.Held = slices.DeleteFunc(r.Held, held)
	w, rows := past.checkJump(&n.added, nil), "in the new rows, "
	// Rows that change are no fair sample: the largest accounts move most often.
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
