package validate

import (
	"cmp"
	"math"
)

// Notes are what a table remembers of an import beside its rows, by column.
type Notes map[string]Note

// Note is what stored rows cannot tell about the file that they came from. It holds no value.
type Note struct {
	Units     string `json:"units,omitempty"`     // separated by blanks
	Digits    string `json:"digits,omitempty"`    // of long ids: digitsKept or digitsZero
	Jumped    bool   `json:"jumped,omitempty"`    // the scale was flagged
	Confirmed bool   `json:"confirmed,omitempty"` // and the owner said that it is right
	Part      bool   `json:"part,omitempty"`      // only in some rows, so both scales are
	Void      bool   `json:"void,omitempty"`      // it had no numbers, which is confirmed
	Absent    bool   `json:"absent,omitempty"`    // rows lacked the column, so gaps say nothing
	// the unit before a confirmed other one, until a file has shown which of them is the rule
	Former string `json:"former,omitempty"`
	// of an import that takes batches: when the last confirmed jump arrived, in seconds since 1970
	Since int64 `json:"since,omitempty"`
}

// With returns the notes of an import that has taken further rows. A jump would stand for all its
// rows, so only the arrival of a confirmed one is noted. It changes neither argument.
func (n Notes) With(later Notes, arrived int64) Notes {
	all := Notes{}
	for name, note := range n {
		all[name] = note
	}
	for name, note := range later {
		old := all[name]
		old.Units, old.Digits = cmp.Or(note.Units, old.Units), cmp.Or(note.Digits, old.Digits)
		old.Void, old.Absent = old.Void || note.Void, old.Absent || note.Absent
		if note.Units != "" {
			old.Former = note.Former
		}
		if note.Confirmed {
			old.Since = arrived
		}
		if old != (Note{}) {
			all[name] = old
		}
	}
	return all
}

// History is what earlier imports show of one column. Its numbers are a sample of the stored rows,
// taken again for each file, so rows that are erased or deleted leave nothing behind.
//
// Call StartImport for each import from the newest back, and then Number for its values.
type History struct {
	Bound float64 // the largest size in the column's range, if that can grow; otherwise 0

	units, former, digits string
	// The numbers since the last confirmed jump, and those before it. A confirmed file may be an
	// exception or the new rule, so both count until later imports have shown which.
	since, before histogram
	target        *histogram // nil while an import does not count
	imports       int
	confirmed     bool // whether the imports have reached a confirmed jump
	settled       bool // whether the imports before that jump are outdated

	batches histogram // the numbers of batches since a confirmed one
	from    int64     // the present import's Note.Since

	fill, currentFill fillRate // of all imports that count, and of the present one
	wasEmpty          bool     // whether an import before the present one had no numbers
	absent            bool     // the present import's Note.Absent
}

// importsToSettle is the number of imports after a confirmed jump that outdate those before it.
const importsToSettle = 3

// StartImport starts the next older import.
func (p *History) StartImport(note Note) {
	if p.units == "" {
		p.units, p.former = note.Units, note.Former
	}
	p.digits = cmp.Or(p.digits, note.Digits)
	p.wasEmpty = p.wasEmpty || note.Void || p.currentFill.isEmpty()
	p.currentFill, p.from, p.absent = fillRate{}, note.Since, note.Absent
	switch {
	case note.Jumped && !note.Confirmed, p.settled:
		p.target = nil
	case p.confirmed:
		p.target = &p.before
	default:
		p.target, p.confirmed = &p.since, note.Confirmed
		p.settled = note.Confirmed && !note.Part && p.imports >= importsToSettle
	}
	p.imports++
}

// Number takes a stored value of the present import, and the time of its row's arrival.
func (p *History) Number(x float64, arrived int64) {
	if p.from > 0 && arrived >= p.from {
		p.batches.observe(0, x)
	}
	if p.target != nil && !(p.absent && math.IsNaN(x)) {
		p.target.observe(0, x)
		p.fill.observe(x)
		p.currentFill.observe(x)
	}
}

// minHistory is the number of earlier values from which they alone say what is usual.
const minHistory = 30

// checkJump returns the warning about the scale of a file's column, or nil.
func (p *History) checkJump(file *histogram, recent []float64) *Warning {
	w := file.compare(&p.since, &p.before)
	if w == nil && len(recent) > 0 && file.n > 0 && file.n < len(recent) {
		w = file.compareRecent(recent, &p.since)
	}
	for _, other := range []*histogram{&p.before, &p.batches} {
		if w != nil && other.n > 0 && file.compare(other, &p.since) == nil {
			return nil
		}
	}
	if w == nil && p.since.n < minHistory && !p.confirmed {
		return file.findTwoScales()
	}
	if w == nil {
		return p.checkFewRows(file)
	}
	return w
}
