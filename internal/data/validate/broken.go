package validate

import (
	"math"

	"choir.example/internal/reasons"
)

// filling counts how many rows have a number other than 0.
type filling struct{ rows, filled int }

// isVoid reports whether no row has one, of more rows than chance would explain.
func (f filling) isVoid() bool { return f.rows >= 5 && f.filled == 0 }

// emptied returns the doubt about a column that has lost all its numbers, or nil. open is the
// number of rows without an outcome, which may lack more than that.
func (p *Past) emptied(c *Column, open int) *Doubt {
	if c.scale.n > 0 || c.scale.zeros+c.missing-open < enoughPast || p.void || p.present.isVoid() {
		return nil
	}
	// A value for each day, such as its rain, is in many rows but says little. Discounts end.
	if 2*p.filling.filled < p.filling.rows || p.since.all().runs+p.before.all().runs < enoughPast {
		return nil
	}
	d := &Doubt{Kind: Void, Level: Possible, Line: c.firstLine, Cure: "check the export",
		What: "all its values are 0 or empty, unlike those of any earlier import"}
	// The right rows may have many zeros too, so half of the usual share corrects them.
	rows := (c.scale.zeros + c.missing - open) * p.filling.filled / (2 * p.filling.rows)
	d.Pending = Pending{Rows: rows, Small: true}
	if 10*p.filling.filled >= 9*p.filling.rows {
		d.Level = Likely
	}
	return d
}

// million is that factor in steps. No tail is so long, but a barcode among amounts is.
const million = 40

// stray returns the doubt about a number that would widen the range absurdly, or nil. A range never
// shrinks again.
func (p *Past) stray(file *scale) *Doubt {
	if p.Bound == 0 || file.n == 0 {
		return nil
	}
	bound := stepOf(p.Bound)
	known := bound
	if p.since.n >= enoughPast {
		known = p.since.top()
	}
	if p.before.n > 0 {
		known = max(known, p.before.top())
	}
	from := max(known+million, bound+1)
	if file.top() < from {
		return nil
	}
	odd := file.beyond(from, 1)
	return &Doubt{Kind: Scale, Level: Likely, Line: odd.line, Pending: Pending{Rows: odd.n},
		code: reasons.NumbersLarger,
		What: "this number is over a million times larger than those of earlier rows, and widens " +
			"the column's range for good",
		Cure: "if it belongs in another column, as a barcode does, correct the row"}
}

// dwarfed returns the doubt about a table's first numbers, if the schema was drafted from far
// larger ones, or nil. Ranges are rounded up, and shops differ, so it is only a warning.
func (p *Past) dwarfed(file *scale) *Doubt {
	if p.Bound == 0 || p.filling.rows > 0 || file.n < enoughPast ||
		file.top() > stepOf(p.Bound/100) {
		return nil
	}
	return &Doubt{Kind: Scale, Level: Possible, Pending: Pending{Rows: file.n, Small: true},
		What: "its numbers fill only about a hundredth of the schema's range, or less",
		Cure: "if other nodes write them in another unit, such as 20% for 0.2, convert them"}
}

func (f *filling) see(x float64) { f.rows, f.filled = f.rows+1, f.filled+count(math.Abs(x) > 0) }
