package validate

import "choir.example/internal/reasons"

// fillRate records how many of a column's rows are filled. A row is filled if its value is neither
// the number 0 nor missing.
type fillRate struct{ rows, filled int }

// isEmpty reports whether all values are 0 or missing. It requires at least five rows, because
// fewer could all be empty by chance.
func (f fillRate) isEmpty() bool { return f.rows >= 5 && f.filled == 0 }

// checkEmptied returns a warning if a column that used to have values is now all 0 or missing.
// Otherwise it returns nil. `open` is the number of rows that have no label yet. Such rows are not
// counted, because they may legitimately lack other values too.
func (p *History) checkEmptied(c *Column, open int) *Warning {
	if c.magnitudes.n > 0 || c.hasCategory || c.magnitudes.zeros+c.missing-open < minHistory ||
		p.wasEmpty || p.currentFill.isEmpty() {
		return nil
	}
	// Warn only if the column was usually filled in earlier imports. A column that was often empty,
	// such as a discount, can legitimately become all empty.
	//
	// The earlier imports must also have supplied at least minHistory values. A value that repeats
	// in consecutive rows, such as a day's rainfall, counts only once, because the repeats are not
	// independent evidence.
	runs := p.since.all().runs + p.before.all().runs + p.categoryRuns
	if 2*p.fill.filled < p.fill.rows || runs < minHistory {
		return nil
	}
	w := &Warning{Kind: Emptied, Level: Possible, Line: c.firstLine, Hint: "check how the file was " +
		"exported",
		Message: "all values are 0 or empty, which was not the case in any earlier import"}
	if 10*p.fill.filled >= 9*p.fill.rows {
		w.Level = Likely
	}
	if c.categorical {
		w.Message = "all values are empty, which was not the case in any earlier import"
		return w
	}
	// The warning is cleared once enough of the empty rows have been given a non-zero value.
	// Correct data may contain zeros too. So estimate from earlier imports how many of these rows
	// should be non-zero, and require half that number.
	rows := (c.magnitudes.zeros + c.missing - open) * p.fill.filled / (2 * p.fill.rows)
	w.Pending = Pending{Rows: rows, Small: true}
	return w
}

// millionSteps is a factor of one million, measured in bins of the logarithmic histogram. A number
// that exceeds all earlier ones by this factor is assumed to be an error, such as a barcode in a
// column of amounts. No real distribution has such a long tail.
const millionSteps = 40

// checkExtreme returns a warning if a number is over a million times larger than earlier numbers
// and would widen the column's range. Otherwise it returns nil. One such number deserves a warning,
// because a column's range never shrinks again.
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
		Message: "this number is over a million times larger than the numbers in earlier rows, and " +
			"permanently widens the column's range",
		Hint: "if it belongs in another column (a barcode, for example), correct the row"}
}

// checkTooSmall returns a warning if the first numbers imported into a table are far smaller than
// the schema's range, and otherwise nil. This warning never rejects a file. Small numbers can be
// correct, because ranges are rounded up and other nodes may have larger values.
func (p *History) checkTooSmall(file *histogram) *Warning {
	if p.Bound == 0 || p.fill.rows > 0 || file.n < minHistory ||
		file.top() > stepOf(p.Bound/100) {
		return nil
	}
	return &Warning{Kind: Scale, Level: Possible, Pending: Pending{Rows: file.n, Small: true},
		Message: "the numbers cover only about 1% of the schema's range, or less",
		Hint: "if other nodes use a different unit (for example 20% where this file has 0.2), " +
			"convert the numbers to that unit"}
}

func (f *fillRate) observe(filled bool) {
	f.rows++
	f.filled += oneIf(filled)
}
