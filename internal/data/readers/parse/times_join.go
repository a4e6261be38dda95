package parse

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"choir.example/internal/data/schemas"
	"choir.example/internal/data/validate"
)

// This file applies Column.TimeOfDay to a line, before anything else reads the line's dates.

// joinTime returns a date of column c with its time of day. `clock` is nil if the line lacks that
// column, which is an error if the date needs it: the row would silently move to midnight.
func (f *rowReader) joinTime(
	line int, c *schemas.Column, date string, clock *string,
) (string, error) {
	switch {
	case clock != nil && slices.Contains(f.fields.missing, strings.TrimSpace(*clock)):
	case clock != nil:
		return schemas.JoinTime(date, *clock), nil
	case f.fields.config.scoring == nil && !strings.Contains(date, ":") &&
		schemas.IsDay(strings.TrimSpace(date)):
		err := fmt.Errorf("the date has no time of day, and column %s is missing; add that column, or "+
			"write the time after the date", schemas.Quoted(c.TimeOfDay[0]))
		return "", f.locator.badRow(f.name, line, []validate.CellError{{Column: c.Name, Err: err}})
	}
	return date, nil
}

// timeJoin locates the two fields of a column with TimeOfDay. clock is -1 if the file lacks it.
type timeJoin struct {
	column      *schemas.Column
	date, clock int
}

func findTimeJoins(s *schemas.Schema, header []string) (joins []timeJoin) {
	for k := range s.Columns {
		c := &s.Columns[k]
		if len(c.TimeOfDay) == 0 {
			continue
		}
		date := slices.IndexFunc(header,
			func(name string) bool { return schemas.FieldIndex(s, name) == k })
		if date >= 0 {
			joins = append(joins, timeJoin{c, date, clockIndex(c, header)})
		}
	}
	return joins
}

// clockIndex returns the index of the name that holds the times of day of column c, or -1.
func clockIndex(c *schemas.Column, names []string) int {
	return slices.IndexFunc(names, func(name string) bool { return schemas.HoldsTimeOfDay(c, name) })
}

// nextJoined is like Table.Next, but adds the times of day to their dates.
func (f *tableReader) nextJoined() (line int, texts []string, err error) {
	if line, texts, err = f.table.Next(); err != nil {
		return line, texts, err
	}
	for _, j := range f.joins {
		var clock *string
		if j.clock >= 0 {
			clock = &texts[j.clock]
		}
		if texts[j.date], err = f.joinTime(line, j.column, texts[j.date], clock); err != nil {
			return line, nil, err
		}
	}
	return line, texts, nil
}

// joinTimes returns a JSON object with the times of day added to their dates.
func (f *LineReader) joinTimes(text []byte) ([]byte, error) {
	if !f.hasJoins {
		return text, nil
	}
	names, object, err := Members(text)
	if err != nil { // reported when the line is parsed
		return text, nil
	}
	for _, name := range names {
		k := f.column(name)
		if k < 0 || len(f.schema.Columns[k].TimeOfDay) == 0 {
			continue
		}
		c := &f.schema.Columns[k]
		var clock *string
		if at := clockIndex(c, names); at >= 0 {
			clock = new(CellText(object[names[at]]))
		}
		date := CellText(object[name])
		joined, err := f.joinTime(f.Line, c, date, clock)
		if err != nil {
			return nil, err
		}
		if joined != date {
			object[name] = joined
		}
	}
	return json.Marshal(object)
}
