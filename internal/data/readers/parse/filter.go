package parse

import (
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"

	"choir.example/internal/data/schemas"
	"choir.example/internal/data/validate"
)

// ErrNoColumn is wrapped by the error returned when a file lacks a requested column, such as a
// Filter's.
var ErrNoColumn = errors.New("the file lacks the column used to select rows")

// Filter selects the rows whose value in Column is one of Values, so that several nodes can each
// import their share of one file. The column need not be in the schema. Values are compared as
// strings, and a missing value is the empty string.
type Filter struct {
	Column string   `json:"column" yaml:"column"`
	Values []string `json:"values" yaml:"values"`
}

// Digest combines a file's digest with the filter, and returns a digest that identifies the
// selected rows. Both digests are in hex. A nil filter selects all rows, so it returns the file's
// digest unchanged.
func (f *Filter) Digest(file string) string {
	if f == nil {
		return file
	}
	values := slices.Sorted(slices.Values(f.Values))
	return fmt.Sprintf("%x", sha256.Sum256(fmt.Appendf(nil, "%s %q %q", file, f.Column, values)))
}

// Rows that Config.Filter does not select are skipped before their values are parsed. Their values
// therefore cause no errors and never extend the schema. However, a row that cannot be split into
// fields is always invalid, because the filter cannot be applied to it.

// nextSelected returns the fields of the next row that the filter selects.
func (f *tableReader) nextSelected() (line int, texts []string, err error) {
	filter := f.fields.config.Filter
	for {
		line, texts, err = f.nextLine()
		f.texts = texts
		switch {
		case texts == nil, isFatal(err):
			return line, nil, err
		case filter != nil && filter.skips(fieldText(texts[f.filterField]), err):
			err = f.skipFiltered(texts)
		case errors.Is(err, errHeadless):
			err = f.omitBad()
		default:
			return line, texts, err
		}
		if err != nil {
			return line, nil, err
		}
		f.table.discardRow()
	}
}

func (f *tableReader) skipFiltered(texts []string) error {
	var label string
	if at := slices.Index(f.columns, f.label); at >= 0 {
		label = texts[at]
		f.noteSkippedLabel(label)
	}
	if o := f.omitted(); o.wantsTime(label) {
		if at := slices.Index(f.columns, o.time); at >= 0 {
			return f.omitFiltered(texts[at])
		}
	}
	return nil
}

// nextSelected returns the next line that the filter selects.
func (f *LineReader) nextSelected() ([]byte, error) {
	filter := f.fields.config.Filter
	for {
		text, err := f.nextLine()
		f.text = text
		var object map[string]any
		switch {
		case text == nil, isFatal(err):
			return nil, err
		case filter != nil && json.Unmarshal(text, &object) == nil &&
			filter.skips(memberText(object, schemas.NamesOf(f.schema, filter.Column)), err):
			err = f.skipFiltered(object)
		case errors.Is(err, errHeadless):
			err = f.omitBad()
		default:
			return text, err
		}
		if err != nil {
			return nil, err
		}
	}
}

func (f *LineReader) skipFiltered(object map[string]any) error {
	label := memberText(object, schemas.NamesOf(f.schema, f.schema.Label))
	f.noteSkippedLabel(label)
	if o := f.omitted(); o.wantsTime(label) {
		for name, value := range object {
			if f.column(name) == o.time {
				return f.omitFiltered(CellText(value))
			}
		}
	}
	return nil
}

// skips reports whether the filter leaves out a line with the given value. err is the line's error
// from inheritance: a line that could not inherit the value may belong to any node.
func (f *Filter) skips(value string, err error) bool {
	return !slices.Contains(f.Values, value) && (value != "" || !errors.Is(err, errHeadless))
}

// isFatal reports whether err rejects the whole file, rather than one row.
func isFatal(err error) bool {
	return err != nil && !errors.Is(err, errHeadless) && !errors.As(err, new(*validate.BadRow))
}

// noteSkippedLabel records whether a row that the filter skipped has the positive label
// (Config.Positive). A file is rejected if none of its rows has that label. Skipped rows must count
// too, because a valid file may have only negative labels in the selected rows.
func (f *rowReader) noteSkippedLabel(text string) {
	f.fields.sawPositive = f.fields.sawPositive || fieldText(text) == f.fields.yes
}

func fieldText(field string) string { return schemas.Composed(strings.TrimSpace(field)) }
