package data

import (
	"fmt"

	"choir.example/internal/doubt"
	"choir.example/model/internal/grid"
)

// markedCell is a long number or a formula in a row.
type markedCell struct {
	field int
	grid.Cell
}

// marks are what the long numbers and formulas of a column show together. One cell does not show
// it: an id may end in 0, and a formula may give 0.
type marks struct {
	shows      grid.Precision         // the highest
	lostAt     [grid.All + 1]specimen // the first number that each precision would have rounded
	calculated bool                   // whether a formula has a true result
	empty      specimen               // the first formula without a result
	zero       specimen               // the first with a placeholder
}

// specimen is a cell. Its line is 0 if there is none.
type specimen struct {
	line int
	text string
}

func (s *specimen) keepFirst(line int, text string) {
	if s.line == 0 {
		*s = specimen{line, text}
	}
}

// mark notes the cells of a row below the header.
func (r *typedRows) mark(row *typedRow) {
	for _, cell := range row.marked {
		r.marks = append(r.marks, make([]marks, max(0, cell.field+1-len(r.marks)))...)
		m := &r.marks[cell.field]
		m.shows = max(m.shows, cell.Shows)
		if cell.LostAt != 0 {
			m.lostAt[cell.LostAt].keepFirst(row.line, cell.Text[:min(len(cell.Text), 40)])
		}
		switch cell.Formula {
		case grid.Calculated:
			m.calculated = true
		case grid.NoResult:
			m.empty.keepFirst(row.line, "")
		case grid.Placeholder:
			m.zero.keepFirst(row.line, "0")
		}
	}
}

func (t *table) marksOf(field int) marks {
	if t.typed == nil || field >= len(t.typed.marks) {
		return marks{}
	}
	return t.typed.marks[field]
}

// roundedNumber returns, after the last row, a number that has lost its last digits.
func (m marks) roundedNumber() (first specimen) {
	for _, s := range m.lostAt[m.shows:] {
		if s.line != 0 && (first.line == 0 || s.line < first.line) {
			first = s
		}
	}
	return first
}

// uncalculated returns, after the last row, a formula that was never calculated.
func (m marks) uncalculated() specimen {
	if m.empty.line != 0 || m.calculated {
		return m.empty
	}
	return m.zero
}

// raiseFlaws raises, after the last row, the doubts about cells that are wrong.
func (t *table) raiseFlaws() {
	for i := range t.header {
		m := t.marksOf(i)
		if s := m.uncalculated(); s.line != 0 {
			t.raise(i, doubt.Doubt{Kind: doubt.Formulas, Level: doubt.Sure, Line: s.line,
				What: "its formula was never calculated", Cure: calculateCure})
		}
		if s := m.roundedNumber(); s.line != 0 {
			t.raise(i, doubt.Doubt{Kind: doubt.Rounded, Level: doubt.Sure, Line: s.line,
				What: "this number has lost its last digits", Cure: "export long ids as texts"})
		}
	}
}

// describeCells tells a draft, after the last row, which columns cannot be read as they stand.
func (t *table) describeCells(columns []*observed) {
	for i, o := range columns {
		m := t.marksOf(i)
		o.rounded = o.rounded || m.roundedNumber().line != 0
		if s := m.uncalculated(); s.line != 0 {
			o.mixed = fmt.Sprintf("its formulas were never calculated, as in line %d; %s", s.line,
				calculateCure)
		}
	}
}

const calculateCure = "open the workbook in a spreadsheet program, recalculate it and save it"

// blameFormula adds to the error of the last row that one of its formulas was never calculated.
// That is the likelier cause of a missing label, or of a 0 out of range. columns is below 0 for
// the fields that are not read.
func (t *table) blameFormula(err error, columns []int) error {
	if err == nil || t.typed == nil {
		return err
	}
	for _, cell := range t.typed.last.marked {
		if cell.field < len(columns) && columns[cell.field] >= 0 && (cell.Formula == grid.NoResult ||
			cell.Formula == grid.Placeholder && !t.marksOf(cell.field).calculated) {
			return fmt.Errorf("%w; the formula in column %s was never calculated: %s", err,
				t.header[cell.field], calculateCure)
		}
	}
	return err
}
