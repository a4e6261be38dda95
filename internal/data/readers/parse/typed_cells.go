package parse

import (
	"fmt"

	"choir.example/internal/data/readers/grid"
	"choir.example/internal/data/validate"
)

// flaggedCell is a cell whose text may be unreliable. It holds a formula that may never have been
// calculated, a number with so many digits that it may have been rounded, or a duration.
type flaggedCell struct {
	field int
	grid.Cell
}

// cellFlags collects signs that a column's long numbers were rounded or that its formulas were
// never calculated. The signs are collected over the whole column because a single cell proves
// nothing: an id may really end in 0, and a formula may really evaluate to 0.
type cellFlags struct {
	// This field holds the lowest precision that the program that wrote the file can have had,
	// judging by the column's numbers.
	shows grid.Precision
	// lostAt is indexed by precision. Suppose that the file was written by a program with precision
	// p. Then lostAt[p] is the first line with a number that has lost digits.
	lostAt     [grid.All + 1]firstLine
	calculated bool      // true if any formula has a calculated result
	empty      firstLine // first line with a formula that has no saved result
	zero       firstLine // first line with a formula whose result is a placeholder 0
}

// firstLine tracks the lowest of the line numbers passed to its observe method. It is 0 until a
// line has been observed.
type firstLine int

func (f *firstLine) observe(line int) {
	if line != 0 && (*f == 0 || line < int(*f)) {
		*f = firstLine(line)
	}
}

// noteFlags records a data row's formulas and very long numbers in r.flags, so that each column can
// be checked for unreliable values after the last row.
func (r *typedRows) noteFlags(row *typedRow) {
	for _, cell := range row.flagged {
		r.flags = append(r.flags, make([]cellFlags, max(0, cell.field+1-len(r.flags)))...)
		m := &r.flags[cell.field]
		m.shows = max(m.shows, cell.Shows)
		if cell.LostAt != 0 {
			m.lostAt[cell.LostAt].observe(row.line)
		}
		switch cell.Formula {
		case grid.Calculated:
			m.calculated = true
		case grid.NoResult:
			m.empty.observe(row.line)
		case grid.Placeholder:
			m.zero.observe(row.line)
		}
	}
}

// discardRow is called when the most recently read row is skipped. The table records cells with
// formulas or rounded numbers in order to warn about them. discardRow removes the skipped row's
// cells from that record.
func (t *Table) discardRow() {
	if t.typed == nil {
		return
	}
	for _, cell := range t.typed.last.flagged {
		m := &t.typed.flags[cell.field]
		for _, first := range []*firstLine{&m.empty, &m.zero, &m.lostAt[cell.LostAt]} {
			if int(*first) == t.typed.last.line {
				*first = 0
			}
		}
	}
}

func (t *Table) flagsOf(field int) cellFlags {
	if t.typed == nil || field >= len(t.typed.flags) {
		return cellFlags{}
	}
	return t.typed.flags[field]
}

// roundedNumber returns the first line on which a number has lost its last digits. It returns 0 if
// there is no such line. Call it after the last row has been read.
func (m cellFlags) roundedNumber() int {
	var first firstLine
	for _, line := range m.lostAt[m.shows:] {
		first.observe(int(line))
	}
	return int(first)
}

// uncalculated returns the number of a line whose formula was never calculated. It returns 0 if
// there is no such line. Call it after the last row has been read.
func (m cellFlags) uncalculated() int {
	if m.empty != 0 || m.calculated {
		return int(m.empty)
	}
	return int(m.zero)
}

// warnOfFormulas adds a warning for each column with uncalculated formulas. Call it after the last
// row.
func (t *Table) warnOfFormulas() {
	for i := range t.Header {
		if line := t.flagsOf(i).uncalculated(); line != 0 {
			t.addWarning(i, validate.Warning{Kind: validate.Formulas, Level: validate.Certain,
				Line: line, Message: "the cell's formula was never calculated", Hint: recalculateHint})
		}
	}
}

// ReportRounded tells the column validator c whether the numbers in a field appear to have been
// rounded. Call it after the last row has been read.
func (t *Table) ReportRounded(field int, c *validate.Column) {
	m := t.flagsOf(field)
	c.Rounded(m.roundedNumber(), m.lostAt[grid.All] != 0)
}

// Rounded reports whether any number in a field has lost its last digits. Call it after the last
// row.
func (t *Table) Rounded(field int) bool { return t.flagsOf(field).roundedNumber() != 0 }

// Unusable returns the reason why a field's cells cannot be used, or "" if they can. Call it after
// the last row.
func (t *Table) Unusable(field int) string {
	line := t.flagsOf(field).uncalculated()
	if line == 0 || t.asIs {
		return ""
	}
	return fmt.Sprintf("the column's formulas were never calculated, for example on line %d; %s", line,
		recalculateHint)
}

const recalculateHint = "open the workbook in a spreadsheet program, recalculate it and save it"

// addFormulaHint adds a hint to the current row's error if one of the row's formulas was never
// calculated. Such a formula is the likely cause of a missing label or an out-of-range 0. `columns`
// gives the schema column of each field, or a negative index if the field is ignored.
func (t *Table) addFormulaHint(err error, columns []int) error {
	if err == nil || t.typed == nil {
		return err
	}
	for _, cell := range t.typed.last.flagged {
		if cell.field < len(columns) && columns[cell.field] >= 0 && (cell.Formula == grid.NoResult ||
			cell.Formula == grid.Placeholder && !t.flagsOf(cell.field).calculated) {
			return fmt.Errorf("%w; the formula in column %s was never calculated: %s", err,
				t.Header[cell.field], recalculateHint)
		}
	}
	return err
}
