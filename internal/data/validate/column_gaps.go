package validate

import (
	"math"

	"choir.example/internal/reasons"
)

// fillRate counts how many rows have a number other than 0.
type fillRate struct{ rows, filled int }

// isEmpty reports whether no row has one, of more rows than chance would explain.
func (f fillRate) isEmpty() bool { return f.rows >= 5 && f.filled == 0 }

// checkEmptied returns the warning about a column that has lost all its numbers, or nil. open is
// the number of rows without an outcome, which may lack more than that.
func (p *History) checkEmptied(c *Column, open int) *Warning {
	if c.magnitudes.n > 0 || c.magnitudes.zeros+c.missing-open < minHistory || p.wasEmpty ||
		p.currentFill.isEmpty() {
		return nil
	}
	// A value for each day, such as its rain, is in many rows but says little. Discounts end.
	if 2*p.fill.filled < p.fill.rows || p.since.all().runs+p.before.all().runs < minHistory {
		return nil
	}
	w := &Warning{Kind: Emptied, Level: Possible, Line: c.firstLine, Hint: "check the export",
		Message: "all its values are 0 or empty, unlike those of any earlier import"}
	// The right rows may have many zeros too, so half of the usual share corrects them.
	rows := (c.magnitudes.zeros + c.missing - open) * p.fill.filled / (2 * p.fill.rows)
	w.Pending = Pending{Rows: rows, Small: true}
	if 10*p.fill.filled >= 9*p.fill.rows {
		w.Level = Likely
	}
	return w
}

// millionSteps is that factor in steps. No tail is so long, but a barcode among amounts is.
const millionSteps = 40

// checkExtreme returns the warning about a number that would widen the range absurdly, or nil. A
// range never shrinks again.
func (p *History) checkExtreme(file *histogram) *Warning {
	if p.Bound == 0 || file.n == 0 {
		return nil
	}
	bound := stepOf(p.Bound)
	known := bound
	if p.since.n >= minHistory {
		known = p.since.top()
	}
	if p.before.n > 0 {
		known = max(known, p.before.top())
	}
	from := max(known+millionSteps, bound+1)
	if file.top() < from {
		return nil
	}
	outliers := file.tail(from, 1)
	return &Warning{Kind: Scale, Level: Likely, Line: outliers.line,
		Pending: Pending{Rows: outliers.n}, code: reasons.NumbersLarger,
		Message: "this number is over a million times larger than those " +
			"of earlier rows, and widens the column's range for good",
		Hint: "if it belongs in another column, as a barcode does, correct the row"}
}

// checkTooSmall returns the warning about a table's first numbers, if the schema was drafted from
// far larger ones, or nil. Ranges are rounded up, and shops differ, so it is only a warning.
func (p *History) checkTooSmall(file *histogram) *Warning {
	if p.Bound == 0 || p.fill.rows > 0 || file.n < minHistory ||
		file.top() > stepOf(p.Bound/100) {
		return nil
	}
	return &Warning{Kind: Scale, Level: Possible, Pending: Pending{Rows: file.n, Small: true},
		Message: "its numbers fill only about a hundredth of the schema's range, or less",
		Hint:    "if other nodes write them in another unit, such as 20% for 0.2, convert them"}
}

func (f *fillRate) observe(x float64) {
	f.rows, f.filled = f.rows+1, f.filled+oneIf(math.Abs(x) > 0)
}
