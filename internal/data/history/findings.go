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

	unknown []int  // the refused rows whose series has no earlier rows
	entity  string // of those series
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
	f.refuse(row, fmt.Sprintf("recent values of %s exceed the model's max of %v; raise max in the "+
		"job's schema, and run choir job update", label.Name, label.Max))
}

// RefuseUnknown refuses a row whose series has no earlier rows. Nothing tells a new series from a
// misspelt one, whose forecast would be that of a typical series.
func (f *Findings) RefuseUnknown(row int, entity string) {
	f.unknown = append(f.unknown, row)
	f.entity = entity
	f.refuse(row, "no earlier rows are known for this "+entity+"; check its id and the date, or, if "+
		"it is new, add the parameter as_is (--as-is) for a typical value")
}

// AcceptUnknown turns the refusals of RefuseUnknown into a warning.
func (f *Findings) AcceptUnknown() {
	for _, row := range f.unknown {
		delete(f.Refused, row)
		f.warnUnknown(f.entity)
	}
}

func (f *Findings) warnUnknown(entity string) {
	f.Warn("history: no earlier rows are known for this " + entity + "; predicted without them")
}

func (f *Findings) refuse(row int, reason string) {
	if f.Refused == nil {
		f.Refused = map[int]string{}
	}
	f.Refused[row] = reason
}

// MemoryWarning says that a node's history lacks the rows or totals before a date.
func MemoryWarning(what, date string) string {
	return "history: the " + what + " before " + date + " do not fit in the node's memory, so its " +
		"training and predictions use the newer ones; to use all, raise memory in its configuration"
}
