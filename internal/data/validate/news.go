package validate

import (
	"math"
	"slices"
)

// News is what a file changes in one column of a table with a key. An export of the whole history
// hides a night's rows among those that the table has, and these are not to be judged again.
type News struct {
	added         scale
	before, after scale // of the values that are replaced by others
}

// mostChanged bounds the work. So many changed values show in the whole file.
const mostChanged = 10_000

// Add takes the number of a new row.
func (n *News) Add(line int, x float64) { n.added.see(line, x) }

// Replace takes the number of a replaced row, and its successor.
func (n *News) Replace(line int, before, after float64) {
	if before != after && !math.IsNaN(after) && n.after.n < mostChanged {
		n.before.see(line, before)
		n.after.see(line, after)
	}
}

// JudgeNews returns the doubt about a column's news, or nil. It takes the place of the one in Held.
func (r *Review) JudgeNews(name string, n *News, asIs bool) *Doubt {
	past, held := r.Past[name], func(d Doubt) bool { return d.Column == name }
	if past == nil || n.after.n >= mostChanged && slices.ContainsFunc(r.Held, held) {
		return nil
	}
	r.Held = slices.DeleteFunc(r.Held, held)
	d, rows := past.jump(&n.added, nil), "in the new rows, "
	// Rows that change are no fair sample: the largest accounts move most often.
	moved := n.before.n == 0 || math.Abs(n.after.all().mean-n.before.all().mean) >= leap ||
		n.after.against(&n.before, &scale{}) != nil
	if moved && (d == nil || d.Level == Possible) {
		if changed := past.jump(&n.after, nil); changed != nil {
			d, rows = changed, "in the changed rows, "
		}
	}
	note := r.Notes[name]
	if !asIs {
		note.Jumped, note.Part = false, false
	}
	if d != nil {
		d.Column, d.What = name, rows+d.What
		r.noteJump(name, d, asIs, &note)
	}
	r.keep(name, note)
	return d
}
