package data

import (
	"fmt"
	"strings"
)

// sideNotes are the cells to the right of a table that stand under no name, such as remarks that
// somebody typed beside it. They are left out, and named.
type sideNotes struct {
	from        int // the first field that may hold one; 0 if none may
	cells       int
	line, field int // of the first
}

// expectNotes finds where notes may begin: after the last column that has a name or values in most
// rows. Such values are no notes, unless an empty column sets them apart: the header lacks a name,
// and perhaps not its last.
func (t *table) expectNotes(rows [][]string) {
	from := len(t.header)
	for from > 0 && t.header[from-1] == "" {
		from--
	}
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
	t.notes.from = from
}

// dropNotes empties the notes in a row. A line of CSV with more fields than the header keeps
// them, since a separator without quotes may have moved its values.
func (t *table) dropNotes(fields []string) {
	n := &t.notes
	if n.from == 0 || n.from >= len(fields) || t.typed == nil && len(fields) > len(t.header) {
		return
	}
	for i, text := range fields[n.from:] {
		if strings.TrimSpace(text) == "" {
			continue
		}
		if n.cells++; n.cells == 1 {
			n.line, n.field = t.last, n.from+i
		}
		fields[n.from+i] = ""
	}
}

// noteWarnings names the notes that were left out, after the last row. The table may be nil.
func (t *table) noteWarnings() []string {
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
