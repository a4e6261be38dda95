package parse

import (
	"fmt"
	"strings"

	"choir.example/internal/data/schemas"
)

// sideNotes are the cells to the right of a table that stand under no name, such as remarks that
// somebody typed beside it. They are left out, and named.
type sideNotes struct {
	from        int             // the first field that may hold one; 0 if none may
	last        map[string]bool // the shapes in the table's last column, in rows without notes
	uncounted   int             // the first field that cannot hold row numbers; 0 if all can
	cells       int
	line, field int // of the first
}

// expectNotes finds where notes may begin: after the last column that has a name or values in most
// rows. Such values are no notes, unless an empty column sets them apart: the header lacks a name,
// and perhaps not its last.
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
	if len(rows) < 3 { // values that have moved may count up by chance
		t.notes.uncounted = named
	}
	for _, row := range rows {
		if from > 0 && from <= len(row) && isBlank(row[from:]) {
			t.notes.last[shapeOfCell(row[from-1])] = true
		}
	}
}

// shapeOfCell is the same for cells that could stand in one column: all that have digits, all
// missing values, and equal words.
func shapeOfCell(text string) string {
	switch text = strings.TrimSpace(text); {
	case strings.ContainsAny(text, "0123456789"):
		return "0"
	case schemas.IsMissingWord(text):
		return ""
	}
	return strings.ToLower(text)
}

// mayHaveMoved reports whether a separator without quotes may have moved the values of a line of
// CSV to the right: it is longer than the header, or the cell beside the table could be the last
// column's, or the last column's cell could not.
func (t *Table) mayHaveMoved(fields []string) bool {
	if len(fields) > len(t.Header) {
		return true
	}
	n := &t.notes
	last, beside := shapeOfCell(fields[n.from-1]), shapeOfCell(fields[n.from])
	return !isBlank(fields[n.from:n.from+1]) &&
		(beside == "" || n.last[beside] || last != "" && !n.last[last])
}

// dropNotes empties the notes in a row, unless they may be values.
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

// NoteWarnings names the notes that were left out, after the last row. The table may be nil.
func (t *Table) NoteWarnings() []string {
	if t == nil || t.notes.cells == 0 {
		return nil
	}
	n := t.notes
	what := fmt.Sprintf("%d cells to the right of the table are ignored, the first in column %d of "+
		"this line", n.cells, n.field+1)
	if n.cells == 1 {
		what = fmt.Sprintf("a cell to the right of the table is ignored, in column %d", n.field+1)
	}
	return []string{fmt.Sprintf("%s:%d: %s; to read a column, name it in the header", t.name, n.line,
		what)}
}
