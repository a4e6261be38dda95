package validate

import (
	"cmp"
	"math"

	"choir.example/internal/data/schemas"
)

// Column collects statistics on the values of one column. The zero value is ready for use.
type Column struct {
	magnitudes  histogram
	units       units
	ids         ids
	percentages percentages
	spelling    spelling
	guests      guestWords
	duration    durationLabel

	missing   int  // number of rows in which the value is missing
	firstLine int  // first line on which the column's value is 0 or missing
	absent    bool // the column was absent from at least one row
	dates     bool // the numbers are computed from dates, so their unit cannot be wrong

	categorical bool // see IsCategorical
	hasCategory bool // a categorical column has a value in some row
}

// newColumns returns a Column for each column of a schema. Call it before a file widens any range.
func newColumns(s *schemas.Schema) []Column {
	columns := make([]Column, len(s.Columns))
	for k := range s.Columns {
		columns[k].duration = newDurationLabel(s, &s.Columns[k])
		columns[k].categorical = IsCategorical(s, &s.Columns[k])
		if c := &s.Columns[k]; c.Percent {
			columns[k].percentages.bound = max(math.Abs(c.Min), math.Abs(c.Max))
		}
	}
	return columns
}

// Absent records a row that lacks the column. Call it instead of Number.
func (c *Column) Absent() { c.absent = true }

// Number records a parsed number. NaN means a missing value.
func (c *Column) Number(line int, x float64) {
	c.duration.observe(line, x)
	if p := &c.percentages; p.seen && p.line == 0 {
		p.line = line
	}
	if size := math.Abs(x); size > 0 {
		c.units.observeNumber(line, size)
		c.magnitudes.observe(line, x)
	} else {
		c.magnitudes.zeros, c.missing = c.magnitudes.zeros+oneIf(x == 0), c.missing+oneIf(x != 0)
		if c.firstLine == 0 {
			c.firstLine = line
		}
	}
	c.units.marked = false
}

// category records a parsed value of a categorical column. NaN means a missing value.
func (c *Column) category(line int, x float64) {
	if !math.IsNaN(x) {
		c.hasCategory = true
		return
	}
	c.missing++
	c.firstLine = cmp.Or(c.firstLine, line)
}

// Unlisted records that the column has a category that is stored as missing, because the schema
// does not list it.
func (c *Column) Unlisted() { c.hasCategory = true }

// Amount records the raw text of a number, including any currency or per cent sign. Call Number
// afterwards.
func (c *Column) Amount(line int, text string) {
	if text != "" && (!isDigit(text[0]) || !isDigit(text[len(text)-1])) {
		c.units.observeText(line, text)
	}
}

// ID records the raw text of an id, a key or a row owner.
func (c *Column) ID(line int, text string) { c.ids.observe(line, text) }

// CheckColumn returns the warnings about a column and updates r.Notes. Call it after the column's
// last value. `asIs` is true if the user has confirmed that the file is correct. In that case,
// similar files are also accepted in future.
func (r *Review) CheckColumn(name string, c *Column, asIs bool) (all []Warning) {
	past := r.Past[name]
	if past == nil {
		past = &History{}
	}
	note := Note{Absent: c.absent}
	emptied := past.checkEmptied(c, r.Open)
	note.Void = emptied != nil && asIs
	var negative *Warning
	if !r.Draft {
		negative = c.duration.check(past, &note)
	}
	if c.dates {
		c = &Column{}
	}
	warning := cmp.Or(c.units.check(&c.magnitudes, past, &note),
		c.percentages.check(&c.magnitudes, past))
	jump := past.checkJump(&c.magnitudes, r.Recent[name])
	if jump != nil {
		r.recordJump(name, jump, asIs, &note)
	}
	switch warning = cmp.Or(warning, emptied, past.checkExtreme(&c.magnitudes)); {
	// A warning was already found. It also explains any sudden change in the scale of the numbers,
	// so do not warn about that change separately.
	case warning != nil:
	case jump == nil:
		warning = past.checkTooSmall(&c.magnitudes)
	case r.Keyed:
		r.Held = append(r.Held, *jump)
	default:
		warning = jump
	}
	for _, w := range []*Warning{warning, negative, c.ids.check(past, asIs, &note),
		c.spelling.check(past, asIs, &note), c.guests.check(past, asIs, &note)} {
		if w != nil {
			w.Column = name
			all = append(all, *w)
		}
	}
	r.setNote(name, note)
	return all
}

func (r *Review) recordJump(name string, jump *Warning, asIs bool, note *Note) {
	jump.Column = name
	if asIs || jump.Level == Likely {
		note.Jumped, note.Confirmed, note.Part = true, asIs, jump.partial
	}
	if asIs {
		r.confirmed = append(r.confirmed, *jump)
	}
}

func (r *Review) setNote(name string, note Note) {
	if note == (Note{}) {
		delete(r.Notes, name)
		return
	}
	if r.Notes == nil {
		r.Notes = Notes{}
	}
	r.Notes[name] = note
}
