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
		clock := slices.IndexFunc(header,
			func(name string) bool { return schemas.HoldsTimeOfDay(c, name) })
		if date >= 0 {
			joins = append(joins, timeJoin{c, date, clock})
		}
	}
	return joins
}

// joinCells adds the times of day to their dates. cell and set access a line's fields by index.
func (f *rowReader) joinCells(
	line int, joins []timeJoin, cell func(i int) string, set func(i int, text string),
) error {
	for _, j := range joins {
		date := cell(j.date)
		switch {
		case j.clock >= 0 && slices.Contains(f.fields.missing, strings.TrimSpace(cell(j.clock))):
		case j.clock >= 0:
			if joined := schemas.JoinTime(date, cell(j.clock)); joined != date {
				set(j.date, joined)
			}
		// Without the column, the row would silently move to midnight.
		case f.fields.config.scoring == nil && !strings.Contains(date, ":") &&
			schemas.IsDay(strings.TrimSpace(date)):
			err := fmt.Errorf("the date has no time of day, and column %s is missing; add that column, or "+
				"write the time after the date", schemas.Quoted(j.column.TimeOfDay[0]))
			return f.locator.badRow(f.name, line, []validate.CellError{{Column: j.column.Name, Err: err}})
		}
	}
	return nil
}

// nextJoined is like Table.Next, but adds the times of day to their dates.
func (f *tableReader) nextJoined() (line int, texts []string, err error) {
	if line, texts, err = f.table.Next(); err != nil {
		return line, texts, err
	}
	err = f.joinCells(line, f.joins, func(i int) string { return texts[i] },
		func(i int, text string) { texts[i] = text })
	if err != nil {
		return line, nil, err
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
	err = f.joinCells(f.Line, findTimeJoins(f.schema, names),
		func(i int) string { return CellText(object[names[i]]) },
		func(i int, text string) { object[names[i]] = text })
	if err != nil {
		return nil, err
	}
	return json.Marshal(object)
}
