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
		if texts == nil || filter == nil ||
			slices.Contains(filter.Values, fieldText(texts[f.filterField])) {
			return line, texts, err
		}
		if isFatal(err) {
			return line, nil, err
		}
		if at := slices.Index(f.columns, f.label); at >= 0 {
			f.noteSkippedLabel(texts[at])
		}
		f.table.discardRow()
	}
}

// nextSelected returns the next line that the filter selects.
func (f *LineReader) nextSelected() ([]byte, error) {
	filter := f.fields.config.Filter
	for {
		text, err := f.nextLine()
		if text == nil || filter == nil {
			return text, err
		}
		var object map[string]any
		if json.Unmarshal(text, &object) != nil || slices.Contains(filter.Values,
			memberText(object, schemas.NamesOf(f.schema, filter.Column))) {
			return text, err
		}
		if isFatal(err) {
			return nil, err
		}
		f.noteSkippedLabel(memberText(object, schemas.NamesOf(f.schema, f.schema.Label)))
	}
}

// isFatal reports whether err rejects the whole file, rather than one row.
func isFatal(err error) bool { return err != nil && !errors.As(err, new(*validate.BadRow)) }

// noteSkippedLabel records whether a row that the filter skipped has the positive label
// (Config.Positive). A file is rejected if none of its rows has that label. Skipped rows must count
// too, because a valid file may have only negative labels in the selected rows.
func (f *rowReader) noteSkippedLabel(text string) {
	f.fields.sawPositive = f.fields.sawPositive || fieldText(text) == f.fields.yes
}

func fieldText(field string) string { return schemas.Composed(strings.TrimSpace(field)) }
