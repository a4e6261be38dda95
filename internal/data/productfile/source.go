package productfile

import (
	"fmt"
	"io"
	"strings"

	"choir.example/internal/data/readers"
	"choir.example/internal/data/readers/parse"
	"choir.example/internal/data/schemas"
)

// record is one row of a file.
type record struct {
	line int
	// cells is parallel to the header, but may be shorter. A cell is a string, another decoded JSON
	// value, or nil if the row lacks the column.
	cells []any
}

// has reports whether the row has a column. The column may be `absent`.
func (r record) has(column int) bool {
	return column >= 0 && column < len(r.cells) && r.cells[column] != nil
}

func (r record) text(column int) string {
	if !r.has(column) {
		return ""
	}
	return strings.TrimSpace(parse.CellText(r.cells[column]))
}

// isNested reports whether a cell is a JSON array or object.
func (r record) isNested(column int) bool {
	if r.has(column) {
		switch r.cells[column].(type) {
		case []any, map[string]any:
			return true
		}
	}
	return false
}

// source yields the records of a table or of a JSON file.
type source interface {
	// header returns the names of the columns so far. Later calls only add names.
	header() []string
	// next returns io.EOF at the end. Reading can continue after a validate.BadRow.
	next() (record, error)
	// checkIDs returns an error if the file has damaged a column's values. Call it at the end.
	checkIDs(column int) error
	close()
}

func open(file io.Reader, o Options, table *schemas.Schema) (source, error) {
	parser := readers.NewParser(o.CSV)
	format, file := o.Format.Detect(file)
	if format == readers.FormatJSONL {
		lines, err := parser.OpenLines(file, o.Name, table)
		return &jsonSource{lines: lines, name: o.Name, columns: map[string]int{}}, err
	}
	rows, err := parser.OpenTable(file, o.Name, nil)
	return tableSource{rows, o.Name}, err
}

type tableSource struct {
	rows *parse.Table
	name string
}

func (s tableSource) header() []string { return s.rows.Header }
func (s tableSource) close()           { s.rows.Close() }

func (s tableSource) next() (record, error) {
	line, fields, err := s.rows.Next()
	one := record{line: line, cells: make([]any, len(fields))}
	for i, field := range fields {
		one.cells[i] = field
	}
	return one, err
}

func (s tableSource) checkIDs(column int) error {
	if s.rows.Rounded(column) {
		return fmt.Errorf("%s: column %s: %w", s.name, s.rows.Header[column], errRounded)
	}
	return nil
}

type jsonSource struct {
	lines   *parse.LineReader
	name    string
	keys    []string
	columns map[string]int // positions in keys
}

func (s *jsonSource) header() []string   { return s.keys }
func (s *jsonSource) checkIDs(int) error { return nil }
func (s *jsonSource) close()             {}

func (s *jsonSource) next() (record, error) {
	text, err := s.lines.NextRecord()
	if err != nil {
		return record{}, err
	}
	keys, values, err := parse.Members(text)
	if err != nil {
		return record{}, badRow(s.name, s.lines.Line, err)
	}
	for _, key := range keys {
		if _, seen := s.columns[key]; !seen {
			s.columns[key] = len(s.keys)
			s.keys = append(s.keys, key)
		}
	}
	if len(s.keys) > maxKeys {
		return record{}, fmt.Errorf("%s has more than %d different keys", s.name, maxKeys)
	}
	one := record{line: s.lines.Line, cells: make([]any, len(s.keys))}
	for key, value := range values {
		if value == nil {
			value = ""
		}
		one.cells[s.columns[key]] = value
	}
	return one, nil
}

// maxKeys limits the columns of a JSON file, because each new key repeats the guess.
const maxKeys = 256
