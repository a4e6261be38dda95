package validate

import (
	"cmp"
	"math"
)

// Column watches the values of one column. The zero value is ready for use.
type Column struct {
	scale scale
	units units
	ids   ids

	missing   int  // numbers
	firstLine int  // without a number other than 0
	absent    bool // whether a row did not have the column at all
}

// Absent takes the place of Number for a row that does not have the column.
func (c *Column) Absent() { c.absent = true }

// Number takes a number as it was read; NaN is a missing one.
func (c *Column) Number(line int, x float64) {
	if size := math.Abs(x); size > 0 {
		c.units.number(line, size)
		c.scale.see(line, x)
	} else {
		c.scale.zeros, c.missing = c.scale.zeros+count(x == 0), c.missing+count(x != 0)
		if c.firstLine == 0 {
			c.firstLine = line
		}
	}
	c.units.marked = false
}

// Amount takes the text of a number, with its currency or per cent sign if it has one. Number
// follows.
func (c *Column) Amount(line int, text string, cut CutUnit) {
	if text != "" && (!isDigit(text[0]) || !isDigit(text[len(text)-1])) {
		c.units.text(line, text, cut)
	}
}

// ID takes the text of an id, a key or an owner.
func (c *Column) ID(line int, text string) { c.ids.see(line, text) }

// Judge returns the doubts about a column after its last value, and adds to the review's Notes.
// asIs says that the file is right, so that later ones may be like it.
func (r *Review) Judge(name string, c *Column, asIs bool) (all []Doubt) {
	past := r.Past[name]
	if past == nil {
		past = &Past{}
	}
	note := Note{Absent: c.absent}
	about := c.units.judge(&c.scale, past, &note)
	jump := past.jump(&c.scale, r.Recent[name])
	if jump != nil {
		r.noteJump(name, jump, asIs, &note)
	}
	void := past.emptied(c, r.Open)
	note.Void = void != nil && asIs
	switch about = cmp.Or(about, void, past.stray(&c.scale)); {
	case about != nil: // it explains a jump
	case jump == nil:
		about = past.dwarfed(&c.scale)
	case r.Keyed:
		r.Held = append(r.Held, *jump)
	default:
		about = jump
	}
	for _, d := range []*Doubt{about, c.ids.judge(past, asIs, &note)} {
		if d != nil {
			d.Column = name
			all = append(all, *d)
		}
	}
	r.keep(name, note)
	return all
}

func (r *Review) noteJump(name string, jump *Doubt, asIs bool, note *Note) {
	jump.Column = name
	if asIs || jump.Level == Likely {
		note.Jumped, note.Confirmed, note.Part = true, asIs, jump.part
	}
	if asIs {
		r.confirmed = append(r.confirmed, *jump)
	}
}

func (r *Review) keep(name string, note Note) {
	if note == (Note{}) {
		delete(r.Notes, name)
		return
	}
	if r.Notes == nil {
		r.Notes = Notes{}
	}
	r.Notes[name] = note
}
