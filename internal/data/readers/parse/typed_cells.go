package parse

import (
	"fmt"

	"choir.example/internal/data/readers/grid"
	"choir.example/internal/data/validate"
)

// flaggedCell is a long number or a formula in a row.
type flaggedCell struct {
	field int
	grid.Cell
}

// cellFlags are what the long numbers and formulas of a column show together. One cell does not
// show it: an id may end in 0, and a formula may give 0.
type cellFlags struct {
	shows      grid.Precision          // the highest
	lostAt     [grid.All + 1]firstLine // with a number that each precision would have rounded
	calculated bool                    // whether a formula has a true result
	empty      firstLine               // with a formula without a result
	zero       firstLine               // with a placeholder
}

// firstLine is the first line that has something; 0 if there is none.
type firstLine int

func (f *firstLine) observe(line int) {
	if line != 0 && (*f == 0 || line < int(*f)) {
		*f = firstLine(line)
	}
}

// noteFlags notes the cells of a row below the header.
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

// discardRow forgets the flags of the last row, which is bad.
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

// roundedNumber returns, after the last row, a line whose number has lost its last digits, or 0.
func (m cellFlags) roundedNumber() int {
	var first firstLine
	for _, line := range m.lostAt[m.shows:] {
		first.observe(int(line))
	}
	return int(first)
}

// uncalculated returns, after the last row, a line whose formula was never calculated, or 0.
func (m cellFlags) uncalculated() int {
	if m.empty != 0 || m.calculated {
		return int(m.empty)
	}
	return int(m.zero)
}

// warnOfFormulas adds, after the last row, the warnings about formulas.
func (t *Table) warnOfFormulas() {
	for i := range t.Header {
		if line := t.flagsOf(i).uncalculated(); line != 0 {
			t.addWarning(i, validate.Warning{Kind: validate.Formulas, Level: validate.Certain,
				Line: line, Message: "its formula was never calculated", Hint: recalculateHint})
		}
	}
}

// ReportRounded tells a column, after the last row, whether the numbers of a field look rounded.
func (t *Table) ReportRounded(field int, c *validate.Column) {
	m := t.flagsOf(field)
	c.Rounded(m.roundedNumber(), m.lostAt[grid.All] != 0)
}

// Rounded reports, after the last row, whether a number of a field has lost its last digits.
func (t *Table) Rounded(field int) bool { return t.flagsOf(field).roundedNumber() != 0 }

// Unusable says, after the last row, why the cells of a field cannot be used; empty if they can.
func (t *Table) Unusable(field int) string {
	line := t.flagsOf(field).uncalculated()
	if line == 0 || t.asIs {
		return ""
	}
	return fmt.Sprintf("its formulas were never calculated, as in line %d; %s", line,
		recalculateHint)
}

const recalculateHint = "open the workbook in a spreadsheet program, recalculate it and save it"

// addFormulaHint adds to the error of the last row that one of its formulas was never calculated.
// That is the likelier cause of a missing label, or of a 0 out of range. columns is below 0 for
// the fields that are not read.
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
