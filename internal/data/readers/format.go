// Package readers reads files of rows: CSV, JSON, labelled texts, Parquet, workbooks, folders of
// images, and IDX. It detects a file's format, and opens the decoder that the file needs.
//
//	format, how, err := readers.Configure(options)
//	skipped, err := format.Read(file, "orders.csv", schema, how, each)
//
// Package parse turns the records of a file into rows, and package validate checks them. Code that
// needs only a schema must not import this package, which links the Parquet and xlsx decoders.
//
// CSV is public through an alias in package model/data, and so are its methods and fields.
package readers

import (
	"fmt"
	"io"
	"strings"

	"choir.example/internal/data/readers/parse"
	"choir.example/internal/data/schemas"
	"choir.example/internal/data/validate"
)

// Format is the format of a file of rows. For images and labels, which are two files, see ReadIDX.
type Format string

// Formats of one file.
const (
	FormatCSV   Format = "csv"   // a table: CSV, Parquet or a workbook, see CSV.Read
	FormatJSONL Format = "jsonl" // one JSON object in each line, see ReadJSONL
	FormatText  Format = "text"  // a label, a tab and a text in each line, see ReadText
)

// Detect returns the format or, if it is empty, the one that the first character indicates: JSON
// begins with a bracket, and headers never do. The file must then be read from the returned reader.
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

// Read calls each for every row of a file in this format; an empty format is detected. how
// describes the file, see CSV.
func (f Format) Read(
	r io.Reader, name string, s *schemas.Schema, how CSV,
	each func(line int, row schemas.Row) error,
) (validate.Skipped, error) {
	return f.read(r, name, s, NewParser(how), each)
}

// ReadForScoring is Read for rows that a model with this schema is to score.
func (f Format) ReadForScoring(
	r io.Reader, name string, s *schemas.Schema, how CSV, scoring *Scoring,
	each func(line int, row schemas.Row) error,
) (validate.Skipped, error) {
	p, s := NewParser(how).ForScoring(scoring, s)
	return f.parse(r, name, s, p, each)
}

// read chooses the schema that the file is parsed with.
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

func (f Format) parse(
	r io.Reader, name string, s *schemas.Schema, p parse.Parser,
	each func(line int, row schemas.Row) error,
) (_ validate.Skipped, err error) {
	p = p.WithEarlier()
	p.Sample = &parse.EncodingSample{}
	defer func() { err = p.Sample.Explain(err) }()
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
	return validate.Skipped{}, fmt.Errorf("read %s: format %q, want csv, jsonl or text", name, f)
}
