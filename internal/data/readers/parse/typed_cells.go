package parse

import (
	"fmt"

	"choir.example/internal/data/readers/grid"
	"choir.example/internal/data/validate"
)

// markedCell is a long number or a formula in a row.
type markedCell struct {
	field int
	grid.Cell
}

// marks are what the long numbers and formulas of a column show together. One cell does not show
// it: an id may end in 0, and a formula may give 0.
type marks struct {
	shows      grid.Precision          // the highest
	lostAt     [grid.All + 1]firstLine // with a number that each precision would have rounded
	calculated bool                    // whether a formula has a true result
	empty      firstLine               // with a formula without a result
	zero       firstLine               // with a placeholder
}

// firstLine is the first line that has something; 0 if there is none.
type firstLine int

func (f *firstLine) see(line int) {
	if line != 0 && (*f == 0 || line < int(*f)) {
		*f = firstLine(line)
	}
}

// mark notes the cells of a row below the header.
func (r *typedRows) mark(row *typedRow) {
	for _, cell := range row.marked {
		r.marks = append(r.marks, make([]marks, max(0, cell.field+1-len(r.marks)))...)
		m := &r.marks[cell.field]
		m.shows = max(m.shows, cell.Shows)
		if cell.LostAt != 0 {
			m.lostAt[cell.LostAt].see(row.line)
		}
		switch cell.Formula {
		case grid.Calculated:
			m.calculated = true
		case grid.NoResult:
			m.empty.see(row.line)
		case grid.Placeholder:
			m.zero.see(row.line)
		}
	}
}

// leaveOut forgets the flaws of the last row, which is bad.
func (t *Table) leaveOut() {
	if t.typed == nil {
		return
	}
	for _, cell := range t.typed.last.marked {
		m := &t.typed.marks[cell.field]
		for _, first := range []*firstLine{&m.empty, &m.zero, &m.lostAt[cell.LostAt]} {
			if int(*first) == t.typed.last.line {
				*first = 0
			}
		}
	}
}

func (t *Table) marksOf(field int) marks {
	if t.typed == nil || field >= len(t.typed.marks) {
		return marks{}
	}
	return t.typed.marks[field]
}

// roundedNumber returns, after the last row, a line whose number has lost its last digits, or 0.
func (m marks) roundedNumber() int {
	var first firstLine
	for _, line := range m.lostAt[m.shows:] {
		first.see(int(line))
	}
	return int(first)
}

// uncalculated returns, after the last row, a line whose formula was never calculated, or 0.
func (m marks) uncalculated() int {
	if m.empty != 0 || m.calculated {
		return int(m.empty)
	}
	return int(m.zero)
}

// raiseFlaws raises, after the last row, the doubts about formulas.
func (t *Table) raiseFlaws() {
	for i := range t.Header {
		if line := t.marksOf(i).uncalculated(); line != 0 {
			t.raise(i, validate.Doubt{Kind: validate.Formulas, Level: validate.Sure, Line: line,
				What: "its formula was never calculated", Cure: calculateCure})
		}
	}
}

// ReportRounded tells a column, after the last row, whether the numbers of a field look rounded.
func (t *Table) ReportRounded(field int, c *validate.Column) {
	m := t.marksOf(field)
	c.Rounded(m.roundedNumber(), m.lostAt[grid.All] != 0)
}

// Rounded reports, after the last row, whether a number of a field has lost its last digits.
func (t *Table) Rounded(field int) bool { return t.marksOf(field).roundedNumber() != 0 }

// Unusable says, after the last row, why the cells of a field cannot be used; empty if they can.
func (t *Table) Unusable(field int) string {
	line := t.marksOf(field).uncalculated()
	if line == 0 || t.asIs {
		return ""
	}
	return fmt.Sprintf("its formulas were never calculated, as in line %d; %s", line, calculateCure)
}

const calculateCure = "open the workbook in a spreadsheet program, recalculate it and save it"

// blameFormula adds to the error of the last row that one of its formulas was never calculated.
// That is the likelier cause of a missing label, or of a 0 out of range. columns is below 0 for
// the fields that are not read.
func (t *Table) blameFormula(err error, columns []int) error {
	if err == nil || t.typed == nil {
		return err
	}
	for _, cell := range t.typed.last.marked {
		if cell.field < len(columns) && columns[cell.field] >= 0 && (cell.Formula == grid.NoResult ||
			cell.Formula == grid.Placeholder && !t.marksOf(cell.field).calculated) {
			return fmt.Errorf("%w; the formula in column %s was never calculated: %s", err,
				t.Header[cell.field], calculateCure)
		}
	}
	return err
}
