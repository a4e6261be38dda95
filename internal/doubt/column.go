package doubt

import "math"

// Column watches the values of one column. The zero value is ready for use.
type Column struct {
	scale scale
	units units
	ids   ids
}

// Number takes a number as it was read; NaN is a missing one.
func (c *Column) Number(line int, x float64) {
	if x == 0 {
		c.scale.zeros++
	} else if !math.IsNaN(x) {
		c.units.number(line, math.Abs(x))
		c.scale.see(line, x)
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
	var note Note
	about := c.units.judge(&c.scale, past, &note)
	jump := past.jump(&c.scale, r.Recent[name])
	if jump != nil && (asIs || jump.Level == Likely) {
		note.Jumped, note.Confirmed, note.Part = true, asIs, jump.part
	}
	if about == nil { // another unit explains a jump
		about = jump
	}
	for _, d := range []*Doubt{about, c.ids.judge(past, asIs, &note)} {
		if d != nil {
			d.Column = name
			all = append(all, *d)
		}
	}
	if note != (Note{}) {
		if r.Notes == nil {
			r.Notes = Notes{}
		}
		r.Notes[name] = note
	}
	return all
}
