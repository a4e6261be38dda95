package parse

import (
	"regexp"
	"slices"
	"strconv"
	"strings"

	"choir.example/internal/data/schemas"
)

// No message may quote a search term. In a malformed file, a term can be in any field, so errors
// about a table with a search column quote no cells at all.

var quotedText = regexp.MustCompile(`"(\\.|[^"\\])*"`)

// hiddenCells is an error whose message has no cells.
type hiddenCells struct {
	error
	text string
}

func (e hiddenCells) Error() string { return e.text }
func (e hiddenCells) Unwrap() error { return e.error }

// hideCells removes the quoted texts from an error, except those that the schema lists. It returns
// err unchanged if s is nil or has no search column.
func hideCells(s *schemas.Schema, err error) error {
	if err == nil || s == nil || schemas.SearchColumn(s) == nil {
		return err
	}
	return hiddenCells{err, quotedText.ReplaceAllStringFunc(err.Error(), func(quoted string) string {
		text, _ := strconv.Unquote(quoted)
		if text == "" || slices.ContainsFunc(s.Columns, func(c schemas.Column) bool {
			return c.Name == text || c.Kind == schemas.Category && slices.Contains(c.Categories, text)
		}) {
			return quoted
		}
		return "(hidden)"
	})}
}

// hasExtraFields reports whether an unquoted separator in a search term may have shifted a CSV
// line. A line with empty fields at its end could otherwise store part of the term as an item.
// Some programs end every line with a separator, so the shortest of the first lines is the norm.
func (t *Table) hasExtraFields(fields []string) bool {
	return t.searches != nil && t.typed == nil && len(fields) > len(t.Header) &&
		(len(t.sample) < 2 || slices.ContainsFunc(t.sample, func(row []string) bool {
			return len(row) >= len(t.Header) && len(row) < len(fields)
		}))
}

// marksNoSearch reports whether the search cell of the current line is a program's marker for a
// missing value. Visitors also search for "null", so the item's cell decides: a program that leaves
// it empty writes no markers. JSON has its own null, and needs no such rule.
func (f *tableReader) marksNoSearch(cell string) bool {
	cell = strings.TrimSpace(cell)
	if !schemas.IsMissingWord(cell) || cell == "na" || cell == "none" { // no program writes these
		return false
	}
	item := slices.IndexFunc(f.table.Header,
		func(name string) bool { return schemas.FieldIndex(f.schema, name) == f.label })
	if item < 0 {
		return cell != strings.ToLower(cell)
	}
	return strings.TrimSpace(f.texts[item]) != ""
}
