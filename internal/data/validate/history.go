package validate

import (
	"cmp"
	"math"
)

// Notes maps column names to the validation metadata that a table stores with an import.
type Notes map[string]Note

// Note holds facts about one column of an imported file that cannot be derived from the stored
// rows. It contains no row values.
type Note struct {
	Units     string `json:"units,omitempty"`     // space-separated units
	Digits    string `json:"digits,omitempty"`    // state of long ids: digitsKept or digitsZero
	Jumped    bool   `json:"jumped,omitempty"`    // a jump in scale was detected
	Confirmed bool   `json:"confirmed,omitempty"` // the node owner confirmed that jump
	Part      bool   `json:"part,omitempty"`      // only some rows jumped, so both scales are valid
	Void      bool   `json:"void,omitempty"`      // the column was confirmed to have no numbers
	// some rows lacked the column, so missing values are ignored
	Absent bool `json:"absent,omitempty"`
	// Former is the unit that was in use before a confirmed change of unit. It is kept until a
	// later file shows whether the change was permanent.
	Former string `json:"former,omitempty"`
	// Since is the Unix time at which the last batch with a confirmed jump in scale arrived. It is
	// set only for an import that accumulates batches of rows.
	Since int64 `json:"since,omitempty"`
}

// With merges n with the notes of a later batch of the same import, and returns the result without
// modifying either. If the batch has a confirmed jump in scale, With records only its arrival time,
// in Since. It does not set Jumped, because that would apply to all rows of the import.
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

// History summarises one column of a table's earlier imports. It is rebuilt from a sample of the
// stored rows for each new file, so erased or deleted rows leave no trace.
//
// Call StartImport for each import, newest first, and then Number for each of that import's values.
type History struct {
	Bound float64 // largest magnitude in the column's range if the range can grow; otherwise 0

	units, former, digits string
	// These histograms hold the numbers since the last confirmed jump in scale, and the numbers
	// before it. The jump may be a one-off or permanent, so both scales are accepted until later
	// imports show which.
	since, before histogram
	target        *histogram // receives the current import's numbers; nil if they are ignored
	imports       int
	confirmed     bool // an import with a confirmed jump has been visited
	settled       bool // that jump proved permanent, so older imports are ignored

	batches histogram // numbers that arrived in or after a batch with a confirmed jump
	from    int64     // the current import's Note.Since

	fill, currentFill fillRate // of all imports that were not ignored, and of the current import
	wasEmpty          bool     // an import that was already visited had no numbers
	absent            bool     // the current import's Note.Absent
}

// importsToSettle is the number of imports after which a confirmed jump in scale counts as
// permanent. The imports before the jump are then ignored.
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

// Number records a stored value of the current import and the arrival time of its row.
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

// minHistory is the minimum number of earlier values needed to establish a column's usual scale.
const minHistory = 30

// checkJump returns a warning if the scale of a file's column has jumped, and otherwise nil.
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
