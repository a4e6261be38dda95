package schemas

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"

	"choir.example/internal/config/setting"
)

// A sequence holds the ids of earlier events, the newest last, with 0 in front if there are fewer
// than its length. A file may contain it, as whole numbers with the oldest first; if there are too
// many, the newest are kept.
//
// Otherwise it is gathered from a file of events, each for instance with a user, an item and a
// time. The sequence of an event consists of the ids in column Of of earlier events with the same
// id in column By. Events are sorted by the schema's time column; without one, or at equal times,
// they keep the order of the file. A store gathers them anew from all of its files. If the label is
// boolean, only events with the label true count, so that a history contains what was bought and
// not what was merely shown. An event without a value for By has no history, and one without a
// value for Of is in none.

// checkSequences checks sequences against the columns that they are gathered from.
func (s *Schema) checkSequences() error {
	times := 0
	for i := range s.Columns {
		c := &s.Columns[i]
		if c.Kind == Time {
			times++
		}
		if err := s.checkSequence(c); err != nil {
			return columnError(i, fmt.Errorf("column %s: %w", c.Name, err))
		}
	}
	if times > 1 {
		return setting.Errorf("columns", ": %d time columns, want at most one", times)
	}
	return nil
}

func (s *Schema) checkSequence(c *Column) error {
	if c.Part != "" {
		return s.checkPart(c)
	}
	if c.Of == "" && c.By == "" {
		return nil
	}
	of, by := s.column(c.Of), s.column(c.By)
	switch {
	case of < 0 || s.Columns[of].Kind != ID:
		return fmt.Errorf("of %q is not an id column", c.Of)
	case c.By == "":
		return errors.New("by is missing: the id column that says whose history it is")
	case by < 0 || s.Columns[by].Kind != ID || by == of:
		return fmt.Errorf("by %q is not another id column", c.By)
	case s.Columns[of].Min < 1 || s.Columns[of].Max > c.Max:
		return fmt.Errorf("of %q has ids from %v to %v, want them from 1 to max, %v", c.Of,
			s.Columns[of].Min, s.Columns[of].Max, c.Max)
	case c.Required:
		return errors.New("a gathered sequence cannot be required, because the first one is empty")
	}
	return nil
}

// maxGathered is the largest number of values in all rows that are held to gather sequences: 256
// MiB.
const maxGathered = 1 << 25

// Gathering holds the rows of a file until the last is read.
type Gathering struct {
	schema *Schema
	places []int
	values int // number of values in all rows held
	events []event
}

type event struct {
	line int
	row  Row
}

// gathered reports whether the column is a sequence that is gathered from earlier rows.
func (c *Column) gathered() bool { return c.Kind == Sequence && c.Of != "" }

// NewGathering returns nil if the schema gathers nothing.
func NewGathering(s *Schema) *Gathering {
	if !slices.ContainsFunc(s.Columns, func(c Column) bool { return c.gathered() }) {
		return nil
	}
	return &Gathering{schema: s, places: s.places()}
}

// Gathers reports whether the schema has sequences that are gathered from earlier rows.
func (s *Schema) Gathers() bool { return NewGathering(s) != nil }

// Gather gathers the sequences of rows from several files anew, as if these were one file in which
// the rows have this order. It writes into the rows. A sequence that is longer already, because
// somebody asked for a prediction with it, stays.
func (s *Schema) Gather(rows []Row) {
	g := NewGathering(s)
	if g == nil {
		return
	}
	for _, row := range rows {
		g.events = append(g.events, event{row: row})
	}
	_ = g.Each(func(int, Row) error { return nil }) // fails only if the function does
}

// Add holds a row.
func (g *Gathering) Add(line int, row Row) error {
	if g.values += len(row); g.values > maxGathered {
		return fmt.Errorf("line %d: to gather sequences, all rows of a file are held in memory, at most %d values; divide the file", line, maxGathered)
	}
	g.events = append(g.events, event{line, row})
	return nil
}

// Each calls do for every row with its sequences, sorted by time.
func (g *Gathering) Each(do func(line int, row Row) error) error {
	if at := g.time(); at >= 0 {
		slices.SortStableFunc(g.events, func(a, b event) int { return cmp.Compare(a.row[at], b.row[at]) })
	}
	histories := make([]map[float64][]float64, len(g.schema.Columns))
	for _, e := range g.events {
		for i := range g.schema.Columns {
			if g.schema.Columns[i].gathered() {
				g.gather(i, &histories[i], e.row)
			}
		}
		if err := do(e.line, e.row); err != nil {
			return err
		}
	}
	return nil
}

// time returns the index of the time in a row, or -1. A missing time is NaN, which sorts first.
func (g *Gathering) time() int {
	for i := range g.schema.Columns {
		if g.schema.Columns[i].Kind == Time {
			return g.places[i]
		}
	}
	return -1
}

// gather writes the history so far into column i of the row, and adds the row to the history.
func (g *Gathering) gather(i int, histories *map[float64][]float64, row Row) {
	c := &g.schema.Columns[i]
	by, of := row[g.places[g.schema.column(c.By)]], row[g.places[g.schema.column(c.Of)]]
	if math.IsNaN(by) {
		return
	}
	if *histories == nil {
		*histories = map[float64][]float64{}
	}
	old := (*histories)[by]
	into := row[g.places[i]:g.places[i+1]]
	if empty := len(into) - len(old); empty == 0 || into[empty-1] == 0 { // else the caller knew more
		copy(into[empty:], old)
	}
	label := g.schema.label()
	happened := g.schema.Columns[label].Kind != Boolean || row[g.places[label]] == 1
	if happened && !math.IsNaN(of) {
		if len(old) == c.Length {
			old = append(old[:0], old[1:]...)
		}
		(*histories)[by] = append(old, of)
	}
}

// parseSequence reads ids that are separated by blanks.
func (c *Column) parseSequence(text string, into []float64) error {
	fields := strings.Fields(text)
	ids := make([]float64, len(fields))
	for i, f := range fields {
		if err := ParseNumber(f, &ids[i]); err != nil {
			return fmt.Errorf("id %d: %s is not a number", i+1, Quoted(f))
		}
	}
	return c.newest(ids, into)
}

// ids reads a list of numbers.
func (c *Column) ids(list []any, into []float64) error {
	if c.Kind != Sequence {
		return fmt.Errorf("a list for a %s column", c.Kind)
	}
	ids := make([]float64, len(list))
	for i, v := range list {
		x, ok := v.(float64)
		if !ok {
			return fmt.Errorf("id %d is not a number", i+1)
		}
		ids[i] = x
	}
	return c.newest(ids, into)
}

// newest writes the newest ids to the end of into.
func (c *Column) newest(ids, into []float64) error {
	if len(ids) == 0 {
		return c.none(into)
	}
	for i, x := range ids {
		if !IsID(x, 1) || x > c.Max {
			return c.notInSequence(ids, i)
		}
	}
	ids = ids[max(0, len(ids)-len(into)):]
	empty := len(into) - len(ids)
	clear(into[:empty])
	copy(into[empty:], ids)
	return nil
}

// sequenceText returns a sequence in the form that parseSequence reads.
func sequenceText(values []float64) string {
	var b []byte
	for _, x := range values {
		if x == 0 {
			continue
		}
		if len(b) > 0 {
			b = append(b, ' ')
		}
		b = strconv.AppendInt(b, int64(x), 10)
	}
	return string(b)
}
