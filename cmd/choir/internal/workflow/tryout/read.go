package tryout

import (
	"fmt"
	"io"
	"math"
	"slices"
	"strings"

	"choir.example/internal/data/readers"
	"choir.example/internal/data/schemas"
	"choir.example/internal/data/totals"
)

// record is a row together with its position in the input files, its node, its timestamp, its
// time series and its group.
type record struct {
	row        schemas.Row
	file, line int // index in Config.Files, and line number in that file
	// nodeKey determines the row's node. It is the node name of the row's file, or the row's value
	// in the Config.NodesBy column. It may be empty.
	nodeKey string
	time    float64 // NaN if the row has no time
	series  int     // series number, from 1; 0 without time series and history
	group   int32   // see markGroups
	start   float64 // the earliest time in the row's group, or NaN

	table *totals.Table // set if the row is a total, which has no file and line
}

// unixSeconds converts the value of a time column, which may be missing or a date like 20260301.
func unixSeconds(t float64) float64 {
	if math.IsNaN(t) {
		return t
	}
	return float64(schemas.StoredTime(t).Unix())
}

// readRecords returns the rows of all files. With a label delay, it includes the unlabelled rows.
func (c Config) readRecords() (all []*record, err error) {
	when := columnOffset(c.Schema, func(c schemas.Column) bool { return c.Kind == schemas.Time })
	raw := schemas.WithoutHistoryColumns(c.Schema)
	features := make([]float64, len(c.Schema.Columns)-len(raw.Columns)) // see fillHistory
	c.Schema = raw
	for i, file := range c.Files {
		err := c.readRows(file, func(line int, row schemas.Row) error {
			r := &record{row: append(slices.Clip(row), features...), file: i, line: line,
				time: math.NaN()}
			if len(c.Files) > 1 {
				r.nodeKey = file.Node
			}
			if when >= 0 {
				r.time = row[when]
			}
			all = append(all, r)
			return nil
		})
		if err != nil {
			return nil, err
		}
	}
	if len(c.Files) > 1 || c.NodesBy == "" {
		return all, nil
	}
	nodeKeys, err := c.readColumn(c.NodesBy, all)
	if err != nil {
		return nil, err
	}
	label := c.Schema.LabelPlace()
	for i, r := range all {
		if r.nodeKey = nodeKeys[i]; r.nodeKey == "" && !math.IsNaN(r.row[label]) {
			return nil, c.noNodeError(r.line)
		}
	}
	return all, nil
}

// dropTimesOfDay removes the times that have no date, because they do not order rows. Only their
// text tells them from the values of a counter, which do.
func (c Config) dropTimesOfDay(records []*record) error {
	const twoDays = 48 * 3600 // allows for time zones
	_, records = partitionRecords(records, func(r *record) bool { return math.Abs(r.time) < twoDays })
	if records == nil {
		return nil
	}
	k := slices.IndexFunc(c.Schema.Columns,
		func(c schemas.Column) bool { return c.Kind == schemas.Time })
	texts, err := c.readColumn(c.Schema.Columns[k].Name, records)
	for i, text := range texts {
		if schemas.ClockOnly(text) {
			records[i].time = math.NaN()
		}
	}
	return err
}

// nodesOf returns a function that gives the record.nodeKey of a file's line.
func (c Config) nodesOf(file File) (func(line int) (string, error), error) {
	if len(c.Files) > 1 || c.NodesBy == "" {
		return func(int) (string, error) { return file.Node, nil }, nil
	}
	keys, err := c.columnByLine(file, c.NodesBy)
	return func(line int) (string, error) {
		if keys[line] == "" {
			return "", c.noNodeError(line)
		}
		return keys[line], nil
	}, err
}

func (c Config) noNodeError(line int) error {
	return fmt.Errorf("%s:%d: column %s, which assigns the row to a node, is empty", c.Files[0].Path,
		line, c.NodesBy)
}

// readRows passes every row of a file to a callback, and reports skipped rows and warnings to
// c.Skipped.
func (c Config) readRows(file File, each func(line int, row schemas.Row) error) error {
	return c.open(file, func(f io.Reader, format readers.Format, how readers.CSV) error {
		how = readers.StreamBaskets(readers.KeepWaiting(how))
		how.Growth = c.growth
		s, err := format.Read(f, file.Path, c.Schema, how, each)
		if s.NoOutcome > 0 {
			s.Notes = append(s.Notes, fmt.Sprintf("skipped rows with no value for the label %s: %d in %s",
				c.Schema.Label, s.NoOutcome, file.Path))
		}
		hasWarnings := s.Rows > 0 || len(s.SeparatorWarnings) > 0 || len(s.Warnings) > 0 || s.OneLabel != "" ||
			s.NoOutcome > 0
		if err == nil && hasWarnings && c.Skipped != nil {
			c.Skipped(s)
		}
		return err
	})
}

// readColumn returns each record's raw value in the named column, even if the schema ignores that
// column.
func (c Config) readColumn(name string, records []*record) ([]string, error) {
	byLine := make([]map[int]string, len(c.Files))
	texts := make([]string, len(records))
	for i, r := range records {
		if byLine[r.file] == nil {
			var err error
			if byLine[r.file], err = c.columnByLine(c.Files[r.file], name); err != nil {
				return nil, err
			}
		}
		texts[i] = byLine[r.file][r.line]
	}
	return texts, nil
}

// columnByLine returns the raw values of a file's column by line number.
func (c Config) columnByLine(file File, name string) (map[int]string, error) {
	texts, s := map[int]string{}, schemas.WithoutHistoryColumns(c.Schema)
	return texts, c.open(file, func(f io.Reader, format readers.Format, how readers.CSV) error {
		return format.ColumnOf(f, file.Path, s, how, name, func(line int, text string) error {
			texts[line] = strings.Clone(text) // or it would keep its whole line in memory
			return nil
		})
	})
}

// open opens a file, or a directory of images, and passes it to the read callback.
func (c Config) open(file File, read func(io.Reader, readers.Format, readers.CSV) error) error {
	format, how, err := readers.Configure(file.Options)
	if err != nil {
		return err
	}
	f, err := how.Open(file.Path, c.Schema)
	if err != nil {
		return err
	}
	defer f.Close()
	return read(f, format, how)
}

// columnOffset returns the offset in a row of the first column that satisfies the predicate, or -1
// if there is none.
func columnOffset(s *schemas.Schema, is func(schemas.Column) bool) int {
	for _, c := range s.Columns {
		if is(c) {
			from, _ := s.Place(c.Name)
			return from
		}
	}
	return -1
}

// groupBy groups records by key, in order of first appearance.
func groupBy[K comparable](records []*record, key func(*record) K) (groups [][]*record) {
	places := map[K]int{}
	for _, r := range records {
		k := key(r)
		at, known := places[k]
		if !known {
			at, groups = len(groups), append(groups, nil)
			places[k] = at
		}
		groups[at] = append(groups[at], r)
	}
	return groups
}
