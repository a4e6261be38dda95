package parse

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"choir.example/internal/data/schemas"
)

// endCell is the cell of a column with Since. It is parsed after the rest of its row, because the
// row's time may come later in the line.
type endCell struct {
	column int
	text   string
}

// setEnds parses the current row's cells in the columns with Since.
func (f *rowReader) setEnds(row schemas.Row) error {
	if len(f.faults) > 0 { // the row's time may be invalid
		return nil
	}
	for _, end := range f.ends {
		err := f.set(row, end.column, func(c *schemas.Column, into []float64) error {
			start := row[f.places[schemas.ColumnIndex(f.schema, c.Since)]]
			return f.fields.parseEnd(f.schema, end, start, into)
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// parseEnd parses a date in the same way as the row's time, and writes the time since `start`.
func (f *fieldParser) parseEnd(
	s *schemas.Schema, end endCell, start float64, into []float64,
) error {
	if slices.Contains(f.missing, end.text) {
		return f.parse(s, end.column, "", into)
	}
	date, _ := f.times.reorder(end.text)
	if f.times.numbers.rowIsSerial || s.Columns[end.column].Duration == "days" {
		date, _ = schemas.SerialDate(date) // before the file's zone is applied
	}
	v, err := schemas.Elapsed(s, &s.Columns[end.column], start, f.times.inZone(date))
	if err != nil {
		return err
	}
	switch v.(type) {
	case nil:
		return f.parse(s, end.column, "", into)
	case string: // not a date, so it may be a number in the file's format
		return f.parse(s, end.column, end.text, into)
	}
	return f.parseValue(s, end.column, v, into)
}

// normalizeDerived is like normalize, for a derived column. Only its plain numbers depend on the
// file's format.
func (f *fieldParser) normalizeDerived(c *schemas.Column, k int, text string) (string, error) {
	if schemas.IsEmptyCell(c, text) {
		return "", nil
	}
	if c.Cancelled && c.OneOf != nil {
		return text, f.checkStatus(c, k, text)
	}
	if c.Kind != schemas.Numeric || strings.Trim(joinGroups(text), "0123456789.,+-") != "" {
		return text, nil
	}
	return f.numbers[k].plain(text)
}

// statusCell is a status in a cancelled column.
type statusCell struct {
	column int
	text   string
}

// checkStatus calls schemas.CheckStatus, which is slow, once for each valid status. Predictions do
// not use the column.
func (f *fieldParser) checkStatus(c *schemas.Column, k int, text string) error {
	if f.config.scoring != nil || f.statuses[statusCell{k, text}] {
		return nil
	}
	err := schemas.CheckStatus(c, text, f.config.AsIs)
	if err == nil && len(f.statuses) < schemas.MaxCategories {
		f.statuses[statusCell{k, strings.Clone(text)}] = true
	}
	return err
}

// findTimeFields tells the reader of a Parquet file or workbook which fields are durations or
// dates.
func (f *tableReader) findTimeFields() {
	const minSerialEnd = 36_526 // see schemas.IsRecentSerialDate
	rows := f.table.typed
	for i, k := range f.columns {
		if rows == nil || k < 0 {
			continue
		}
		switch c := &f.schema.Columns[k]; {
		case c.Duration != "" && c.Since == "":
			rows.durationsIn = append(rows.durationsIn, i)
		// A number within the column's range is the elapsed time itself.
		case c.Kind == schemas.Time && !c.Counter, c.Since != "" && c.Max < minSerialEnd:
			rows.datesIn = append(rows.datesIn, i)
		}
	}
}

// isCount reports whether column k counts the lines. A row that is to be scored has no count.
func (f *rowReader) isCount(k int) bool {
	return f.schema.Columns[k].Count && f.fields.config.scoring == nil
}

// setAbsent handles a column that a JSON object lacks. This is the same as an empty cell, except
// that a label with Filled is unknown rather than false.
func (f *rowReader) setAbsent(row schemas.Row, k int) error {
	if k != f.label || !f.schema.Columns[k].Filled {
		return f.setText(row, k, "")
	}
	if f.fields.config.Unlabelled {
		return nil
	}
	return f.set(row, k, func(*schemas.Column, []float64) error {
		f.fields.lastEmpty = true
		return fmt.Errorf("%w; write null for an empty value", errNoLabel)
	})
}

// useDerivedLabel turns off the custom words for true and false if the schema derives its label. It
// returns an error if Config.Positive contradicts the schema.
func (f *rowReader) useDerivedLabel() error {
	c, fields := &f.schema.Columns[f.label], &f.fields
	if !schemas.IsDerived(c) || schemas.IsOwnPositive(c, cmp.Or(fields.yes, fields.labels.yes)) {
		return nil
	}
	positive := fields.yes
	fields.config.Positive, fields.yes, fields.labels = "", "", labelWords{derived: true}
	if positive == "" || sameValues(c, []string{positive}) ||
		sameValues(c, strings.Split(positive, ",")) {
		return nil
	}
	return fmt.Errorf("%s: the schema already defines how label %s is read, and the positive "+
		"label %s does not match it; omit --positive", f.name, c.Name, schemas.Quoted(positive))
}

// sameValues reports whether c.OneOf lists exactly the given values. With NoneOf, it may have
// gained others.
func sameValues(c *schemas.Column, values []string) bool {
	covers := func(list, words []string) bool {
		return !slices.ContainsFunc(words,
			func(word string) bool { return !schemas.IsOneOf(&schemas.Column{OneOf: list}, word) })
	}
	return covers(c.OneOf, values) && (c.NoneOf != nil || covers(values, c.OneOf))
}
