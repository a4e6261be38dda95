package tableimport

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"

	"choir.example/internal/data/readers"
	"choir.example/internal/data/readers/parse"
	"choir.example/internal/data/schemas"
	"choir.example/node"
	"choir.example/node/store"
)

// tableFit compares a file's columns with a table's.
type tableFit struct {
	similar bool // the file has at least half of the table's columns
	// mismatch is nil if the file is similar and has the label, key, owner and required columns.
	mismatch error
	accepted bool // the table tolerates the file's absent and extra columns
}

func (c *Command) fitOf(
	ctx context.Context, h target, table store.Table, head []byte, src node.Source,
) (fit tableFit) {
	s, err := h.Table(table.Name).Schema(ctx)
	if err != nil {
		return tableFit{mismatch: err}
	}
	src.CSV = table.ReadAs(src.CSV)
	header, err := c.columnsOf(head, s, src)
	if err != nil {
		return tableFit{mismatch: err}
	}
	has, found, extra := make([]bool, len(s.Columns)), 0, false
	for _, name := range header {
		same := func(own string) bool { return strings.EqualFold(own, name) }
		k := schemas.FieldIndex(s, name)
		if k < 0 {
			k = slices.IndexFunc(s.Columns,
				func(c schemas.Column) bool { return same(c.Name) || slices.ContainsFunc(c.Aliases, same) })
		}
		if k >= 0 {
			has[k], found = true, found+1
		} else if name != "" && !slices.ContainsFunc(s.Ignore, same) {
			extra = true
		}
	}
	absent := schemas.AbsentColumns(s, has)
	fit.similar = found >= len(absent)
	fit.accepted = absent == nil && !extra || s.Grow && (absent == nil || !extra)
	for _, k := range absent {
		if c := &s.Columns[k]; !fit.similar || !schemas.IsOptional(s, c) {
			fit.mismatch = fmt.Errorf("the file lacks column %s", schemas.Quoted(c.Name))
			break
		}
	}
	return fit
}

// sampledObjects is the number of JSON objects whose keys count as a file's columns.
const sampledObjects = 1000

// columnsOf returns the names of a file's columns. The schema helps to find the header.
func (c *Command) columnsOf(head []byte, s *schemas.Schema, src node.Source) ([]string, error) {
	var file io.Reader = bytes.NewReader(head)
	if head == nil {
		whole, err := src.CSV.Open(c.File, s)
		if err != nil {
			return nil, err
		}
		defer whole.Close()
		file = whole
	}
	parser := readers.NewParser(src.CSV)
	format, file := readers.Format(src.Format).Detect(file)
	if format != readers.FormatJSONL {
		table, err := parser.OpenTable(file, src.Name, s)
		if err != nil {
			return nil, err
		}
		defer table.Close()
		return table.Header, nil
	}
	lines, err := parser.OpenLines(file, src.Name, s)
	if err != nil {
		return nil, err
	}
	keys := map[string]any{}
	for range sampledObjects {
		text, err := lines.NextRecord()
		if err != nil {
			break
		}
		_, object, _ := parse.Members(text) // the import reports bad rows
		maps.Copy(keys, object)
	}
	return slices.Collect(maps.Keys(keys)), nil
}
