// Package readers reads rows from data files: CSV, JSON, labelled texts, Parquet, Excel workbooks,
// image directories and IDX. It detects a file's format and opens the matching decoder.
//
//	format, how, err := readers.Configure(options)
//	skipped, err := format.Read(file, "orders.csv", schema, how, each)
//
// Package parse converts a file's records to rows, and package validate checks them. Code that only
// needs a schema must not import this package, because it links the Parquet and xlsx decoders.
//
// Package model/data declares an alias of CSV, so its methods and fields are part of the public
// API.
package readers

import (
	"bufio"
	"fmt"
	"io"
	"strings"
	"sync"

	"choir.example/internal/data/readers/parse"
	"choir.example/internal/data/schemas"
	"choir.example/internal/data/validate"
)

// Format is the format of a data file. IDX data, which has separate files for images and labels, is
// read by ReadIDX instead.
type Format string

// The supported file formats.
const (
	FormatCSV   Format = "csv"   // tabular data in CSV, Parquet or an Excel workbook; see CSV.Read
	FormatJSONL Format = "jsonl" // one JSON object per line; see ReadJSONL
	FormatText  Format = "text"  // a label, a tab and a text on each line; see ReadText
)

// Detect returns f if it is set. Otherwise it detects the format from the first character: JSON
// starts with { or [, which a CSV header never does. The caller must read the file from the
// returned reader instead of r.
func (f Format) Detect(r io.Reader) (Format, io.Reader) {
	if f != "" {
		return f, r
	}
	if NewParser(CSV{}).IsTyped(r) {
		return FormatCSV, r
	}
	head, r := parse.Peek(r)
	if text := strings.TrimLeft(head, "\ufeff \t\r\n"); strings.HasPrefix(text, "{") ||
		strings.HasPrefix(text, "[") {
		return FormatJSONL, r
	}
	return FormatCSV, r
}

// Read reads a file in format f and calls `each` for every row. If f is empty, the format is
// detected. `how` holds the parsing options.
func (f Format) Read(
	r io.Reader, name string, s *schemas.Schema, how CSV,
	each func(line int, row schemas.Row) error,
) (validate.Skipped, error) {
	return f.read(r, name, s, NewParser(how), each)
}

// ReadForScoring is like Read, but reads input rows for batch prediction. s is the model's schema.
func (f Format) ReadForScoring(
	r io.Reader, name string, s *schemas.Schema, how CSV, scoring *Scoring,
	each func(line int, row schemas.Row) error,
) (validate.Skipped, error) {
	p, s := NewParser(how).ForScoring(scoring, s)
	return f.parse(r, name, s, p, each)
}

// read selects the schema to parse the file with, and then parses the file.
func (f Format) read(
	r io.Reader, name string, s *schemas.Schema, p parse.Parser,
	each func(line int, row schemas.Row) error,
) (validate.Skipped, error) {
	if p.Growth != nil {
		return f.parse(r, name, p.Growth.Schema(), p, each)
	}
	if table := schemas.ForFiles(s); table != nil {
		return f.readForJob(r, name, s, table, p, each)
	}
	return f.parse(r, name, s, p, each)
}

// buffers holds the readers that Detect would allocate. One for each posted row would make the
// garbage collector run often enough to delay predictions.
var buffers = sync.Pool{New: func() any { return bufio.NewReaderSize(nil, parse.BufferSize) }}

func (f Format) parse(
	r io.Reader, name string, s *schemas.Schema, p parse.Parser,
	each func(line int, row schemas.Row) error,
) (_ validate.Skipped, err error) {
	p = p.WithEarlier()
	p.Decoding = &parse.Decoding{}
	defer func() { err = p.Decoding.Explain(err) }()
	if f == "" && !NewParser(CSV{}).IsTyped(r) {
		buffered := buffers.Get().(*bufio.Reader)
		buffered.Reset(r)
		r = buffered
		defer func() {
			if err == nil { // the file has been read to its end
				buffered.Reset(nil)
				buffers.Put(buffered)
			}
		}()
	}
	switch f, r = f.Detect(r); f {
	case FormatCSV:
		return p.ReadTable(r, name, s, each)
	case FormatJSONL:
		return p.ReadJSON(r, name, s, each)
	case FormatText:
		if p.Filter != nil {
			return validate.Skipped{}, noColumns(p.Filter.Column, name, f)
		}
		return p.ReadText(r, name, s, each)
	}
	return validate.Skipped{}, fmt.Errorf("read %s: unknown format %q; expected csv, jsonl or text",
		name, f)
}
