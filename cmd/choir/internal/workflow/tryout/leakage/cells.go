package leakage

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"

	"choir.example/internal/data/infer"
	"choir.example/internal/data/readers"
	"choir.example/internal/data/readers/parse"
	"choir.example/internal/data/schemas"
	"choir.example/internal/data/validate"
)

// ErrOtherFile is wrapped by the error returned for a file that has none of the schema's columns.
var ErrOtherFile = errors.New("the file has none of the columns of the labelled rows")

// readCells calls `each` for every row of a file, with the cells of the given columns. The cell of
// an absent column is empty. Malformed rows are skipped, because schema inference reports them.
// The result says which columns a table's header lacks. It is nil for JSON, which has no header.
func readCells(
	file File, s *schemas.Schema, columns []*column, each func(cells []string),
) (absent []bool, err error) {
	f, err := file.How.Open(file.Path, s)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	read := readRecords
	format, r := file.Format.Detect(f)
	if format == readers.FormatJSONL {
		read = readObjects
	}
	var header []string
	var fields []int // the position of each column in the header, or -1
	cells, rows, matched := make([]string, len(columns)), 0, false
	err = read(readers.NewParser(file.How), r, file.Path, s, func(names, texts []string) {
		if fields == nil || !slices.Equal(names, header) {
			header, fields = names, fieldsOf(columns, names)
			matched = matched || slices.Max(fields) >= 0
		}
		for k, at := range fields {
			cells[k] = ""
			if at >= 0 {
				cells[k] = strings.TrimSpace(texts[at])
			}
		}
		rows++
		each(cells)
	})
	if err == nil && rows > 0 && !matched {
		return nil, fmt.Errorf("%s: %w", file.Path, ErrOtherFile)
	}
	if format != readers.FormatJSONL {
		for _, at := range fields {
			absent = append(absent, at < 0)
		}
	}
	return absent, err
}

// fieldsOf returns the position of each column in a header, or -1. It prefers exact names.
func fieldsOf(columns []*column, header []string) (fields []int) {
	for _, c := range columns {
		at := slices.Index(header, c.Name)
		for _, name := range append([]string{c.Name}, c.Aliases...) {
			if at < 0 {
				at = slices.IndexFunc(header, func(own string) bool { return infer.SameName(own, name) })
			}
		}
		fields = append(fields, at)
	}
	return fields
}

// readRecords reads a CSV file, a Parquet file or a workbook.
func readRecords(
	p parse.Parser, r io.Reader, name string, s *schemas.Schema, each func(names, texts []string),
) error {
	t, err := p.OpenTable(r, name, s)
	if err != nil {
		return err
	}
	defer t.Close()
	for {
		switch _, fields, err := t.Next(); {
		case err == nil:
			each(t.Header, fields)
		case errors.Is(err, io.EOF):
			return nil
		case !errors.As(err, new(*validate.BadRow)):
			return err
		}
	}
}

// readObjects reads a JSON file.
func readObjects(
	p parse.Parser, r io.Reader, name string, s *schemas.Schema, each func(names, texts []string),
) error {
	f, err := p.OpenLines(r, name, s)
	if err != nil {
		return err
	}
	for {
		record, err := f.NextRecord()
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil && !errors.As(err, new(*validate.BadRow)) {
			return err
		}
		if names, values, err := parse.Members(record); err == nil {
			each(names, memberTexts(names, values))
		}
	}
}

func memberTexts(names []string, values map[string]any) []string {
	texts := make([]string, len(names))
	for i, name := range names {
		switch v := values[name].(type) {
		case nil:
		case float64:
			texts[i] = strconv.FormatFloat(v, 'f', -1, 64)
		case []any:
			texts[i] = strings.Trim(fmt.Sprint(v), "[]")
		default:
			texts[i] = fmt.Sprint(v)
		}
	}
	return texts
}
