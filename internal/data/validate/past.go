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
	Jumped    bool   `json:"jumped,omitempty"`    // the scale was doubted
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

// Past is what earlier imports show of one column. Its numbers are a sample of the stored rows,
// taken anew for each file, so rows that are erased or deleted leave nothing behind.
//
// Call Import for each import from the newest back, and then Number for its values.
type Past struct {
	Bound float64 // the largest size in the column's range, if that can grow; otherwise 0

	units, former, digits string
	// The numbers since the last confirmed jump, and those before it. A confirmed file may be an
	// exception or the new rule, so both count until later imports have shown which.
	since, before scale
	into          *scale // nil while an import does not count
	imports       int
	confirmed     bool // whether the imports have reached a confirmed jump
	settled       bool // whether the imports before that jump are outdated

	batches scale // the numbers of batches since a confirmed one
	from    int64 // the present import's Note.Since

	filling, present filling // of all imports that count, and of the present one
	void             bool    // whether an import before the present one had no numbers
	absent           bool    // the present import's Note.Absent
}

// settling is the number of imports after a confirmed jump that outdate those before it.
const settling = 3

// Import starts the next older import.
func (p *Past) Import(note Note) {
	if p.units == "" {
		p.units, p.former = note.Units, note.Former
	}
	p.digits = cmp.Or(p.digits, note.Digits)
	p.void = p.void || note.Void || p.present.isVoid()
	p.present, p.from, p.absent = filling{}, note.Since, note.Absent
	switch {
	case note.Jumped && !note.Confirmed, p.settled:
		p.into = nil
	case p.confirmed:
		p.into = &p.before
	default:
		p.into, p.confirmed = &p.since, note.Confirmed
		p.settled = note.Confirmed && !note.Part && p.imports >= settling
	}
	p.imports++
}

// Number takes a stored value of the present import, and the time of its row's arrival.
func (p *Past) Number(x float64, arrived int64) {
	if p.from > 0 && arrived >= p.from {
		p.batches.see(0, x)
	}
	if p.into != nil && !(p.absent && math.IsNaN(x)) {
		p.into.see(0, x)
		p.filling.see(x)
		p.present.see(x)
	}
}

// enoughPast is the number of earlier values from which they alone say what is usual.
const enoughPast = 30

// jump returns the doubt about the scale of a file's column, or nil.
func (p *Past) jump(file *scale, recent []float64) *Doubt {
	d := file.against(&p.since, &p.before)
	if d == nil && len(recent) > 0 && file.n > 0 && file.n < len(recent) {
		d = file.after(recent, &p.since)
	}
	for _, other := range []*scale{&p.before, &p.batches} {
		if d != nil && other.n > 0 && file.against(other, &p.since) == nil {
			return nil
		}
	}
	if d == nil && p.since.n < enoughPast && !p.confirmed {
		return file.within()
	}
	if d == nil {
		return p.few(file)
	}
	return d
}
