package history

import (
	"fmt"
	"slices"

	"choir.example/internal/data/schemas"
)

// Findings says what a client must know about the history of its rows.
type Findings struct {
	Warnings []string
	// Refused maps the index of each row that must get no prediction to the reason.
	Refused map[int]string
}

// Warn adds a warning, unless it is empty or repeated.
func (f *Findings) Warn(text string) {
	if text != "" && !slices.Contains(f.Warnings, text) {
		f.Warnings = append(f.Warnings, text)
	}
}

// CheckLevel refuses a row if its series' level, before clamping, exceeds the label's range. Its
// forecast would be capped at the label's max.
func (f *Findings) CheckLevel(row int, level float64, label *schemas.Column) {
	const tolerance = 0.01 // of the range; a series that stays at the max is forecast rightly
	if label.Kind != schemas.Numeric || !(level > label.Max+tolerance*(label.Max-label.Min)) {
		return
	}
	if f.Refused == nil {
		f.Refused = map[int]string{}
	}
	f.Refused[row] = fmt.Sprintf("recent values of %s exceed the model's max of %v; raise max in the "+
		"job's schema, and run choir job update", label.Name, label.Max)
}

// MemoryWarning says that a node's history lacks the rows or totals before a date.
func MemoryWarning(what, date string) string {
	return "history: the " + what + " before " + date + " do not fit in the node's memory, so its " +
		"training and predictions use the newer ones; to use all, raise memory in its configuration"
}
