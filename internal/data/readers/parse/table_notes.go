package parse

import (
	"fmt"
	"strings"

	"choir.example/internal/data/schemas"
)

// sideNotes tracks cells to the right of a table that have no column name, such as remarks typed
// next to the table. These cells are ignored and reported in a warning.
type sideNotes struct {
	// `from` is the index of the first field to the right of the table. That field and later ones
	// may hold side notes, such as typed remarks. If `from` is 0, side notes are not allowed.
	from int
	// `last` describes what the cells in the table's last column normally look like. It holds the
	// results of shapeOfCell for those cells. Rows with cells to the right of the table are left
	// out.
	last map[string]bool
	// A column without a name is accepted if it holds row numbers and its index is less than
	// `uncounted`. If `uncounted` is 0, such a column is accepted at any index.
	uncounted   int
	cells       int
	line, field int // position of the first ignored cell
}

// expectNotes finds the right edge of the table. Cells beyond that edge are treated as remarks and
// ignored.
//
// The table normally ends at its last named column. Unnamed columns after it are included if most
// rows fill them, because the header may be missing a name. If a name is missing from the middle,
// every later name is above the wrong column. Ignoring the extra columns would hide that error.
func (t *Table) expectNotes(rows [][]string) {
	from := len(t.Header)
	for from > 0 && t.Header[from-1] == "" {
		from--
	}
	named := from
	for ; from > 0; from++ {
		filled := 0
		for _, row := range rows {
			if from < len(row) && strings.TrimSpace(row[from]) != "" {
				filled++
			}
		}
		if 2*filled <= len(rows) {
			break
		}
	}
	t.notes = sideNotes{from: from, last: map[string]bool{}, uncounted: from}
	// An unnamed column is normally accepted if it holds row numbers. With fewer than three rows,
	// values shifted there by mistake could look like row numbers. In that case, do not accept such
	// a column to the right of the named columns.
	if len(rows) < 3 {
		t.notes.uncounted = named
	}
	for _, row := range rows {
		if from > 0 && from <= len(row) && isBlank(row[from:]) {
			t.notes.last[shapeOfCell(row[from-1])] = true
		}
	}
}

// shapeOfCell returns a key that is equal for cells that could belong to the same column. All cells
// with digits share one key, all missing values share another, and other cells are keyed by their
// lower-case text.
func shapeOfCell(text string) string {
	switch text = strings.TrimSpace(text); {
	case strings.ContainsAny(text, "0123456789"):
		return "0"
	case schemas.IsMissingWord(text):
		return ""
	}
	return strings.ToLower(text)
}

// mayHaveMoved reports whether an unquoted separator may have shifted the values of a CSV line to
// the right. Any of these signs is enough:
//
//   - The line has more fields than the header.
//   - The cell to the right of the table looks like a value of the last column.
//   - The cell in the last column does not look like that column's other values.
func (t *Table) mayHaveMoved(fields []string) bool {
	if len(fields) > len(t.Header) {
		return true
	}
	n := &t.notes
	last, beside := shapeOfCell(fields[n.from-1]), shapeOfCell(fields[n.from])
	return !isBlank(fields[n.from:n.from+1]) &&
		(beside == "" || n.last[beside] || last != "" && !n.last[last])
}

// dropNotes clears the cells of a row that lie to the right of the table's last column. It keeps
// those cells if they may be real values, shifted there by an unquoted separator.
func (t *Table) dropNotes(fields []string) {
	n := &t.notes
	if n.from == 0 || n.from >= len(fields) || t.typed == nil && t.mayHaveMoved(fields) {
		return
	}
	for i, text := range fields[n.from:] {
		if strings.TrimSpace(text) == "" {
			continue
		}
		if n.cells++; n.cells == 1 {
			n.line, n.field = t.Line, n.from+i
		}
		fields[n.from+i] = ""
	}
}

// NoteWarnings returns a warning if cells to the right of the table were ignored. Call it after the
// last row. t may be nil.
func (t *Table) NoteWarnings() []string {
	if t == nil || t.notes.cells == 0 {
		return nil
	}
	n := t.notes
	what := fmt.Sprintf("%d cells to the right of the table were ignored, starting with column %d "+
		"of this line", n.cells, n.field+1)
	if n.cells == 1 {
		what = fmt.Sprintf("a cell to the right of the table was ignored, in column %d", n.field+1)
	}
	return []string{fmt.Sprintf("%s:%d: %s; to read such cells, give their column a name in "+
		"the header", t.name, n.line,
		what)}
}
