package data

import (
	"encoding/json"
	"slices"
	"strings"

	"choir.example/internal/data/schemas"
)

// Rows that CSV.Filter does not select are skipped before their values are read. So they cannot be
// bad rows, and the schema does not grow by them. A row that cannot be split into fields has no
// value to select it by, and is a bad row under every filter.

// nextSelected returns the fields of the next row that the filter selects.
func (f *csvFile) nextSelected() (line int, texts []string, err error) {
	filter := f.fields.how.Filter
	for {
		line, texts, err = f.table.next()
		if err != nil || filter == nil || slices.Contains(filter.Values, fieldText(texts[f.filtered])) {
			return line, texts, err
		}
		if at := slices.Index(f.columns, f.label); at >= 0 {
			f.noteSkippedLabel(texts[at])
		}
		f.table.leaveOut()
	}
}

// nextSelected returns the next line that the filter selects.
func (f *lineFile) nextSelected() ([]byte, error) {
	filter := f.fields.how.Filter
	for {
		text, err := f.full()
		if err != nil || filter == nil {
			return text, err
		}
		var object map[string]any
		if json.Unmarshal(text, &object) != nil ||
			slices.Contains(filter.Values, memberText(object, namesOf(f.schema, filter.Column))) {
			return text, nil
		}
		f.noteSkippedLabel(memberText(object, namesOf(f.schema, f.schema.Label)))
	}
}

// noteSkippedLabel lets a skipped row confirm CSV.Positive, because the selected rows may all be
// negative.
func (f *reading) noteSkippedLabel(text string) {
	f.fields.said = f.fields.said || fieldText(text) == f.fields.yes
}

func fieldText(field string) string { return schemas.Composed(strings.TrimSpace(field)) }
