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

// A sequence holds the ids of earlier events, oldest first. It has a fixed length, and is padded
// with leading zeros. A file may contain the sequence as a list of integers. If the list is too
// long, the newest ids are kept.
//
// A history is a sequence that choir builds ("gathers") itself from a file of events. Each row of
// that file has, for example, a user, an item and a time. Column.By names the user column and
// Column.Of names the item column. An event's history lists the items of the same user's earlier
// events:
//
//   - Events are sorted by the schema's time column. Without a time column, or at equal times, they
//     stay in file order. A newest-first file is reversed first; see Direction.
//   - If the label is boolean, only events with a true label are added to a history. The history
//     then contains what was bought, not what was merely shown.
//   - An event without a user has no history. An event without an item is not added to any history.
//   - A node's store rebuilds the histories across all of its files.

// checkSequences validates each derived column against its source columns, and checks that there is
// at most one time column.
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
		return setting.Errorf("columns", ": found %d time columns; expected at most one", times)
	}
	return s.checkCounter()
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
		return fmt.Errorf("of is %q; expected the name of an id column", c.Of)
	case c.By == "":
		return errors.New("by is missing; set it to the id column that identifies the user of " +
			"each history")
	case by < 0 || by == of ||
		s.Columns[by].Kind != ID && !s.Columns[by].Session && !s.namesReceipts(c.By):
		return fmt.Errorf("by is %q; expected the name of an id column other than the source column",
			c.By)
	case s.Columns[of].Min < 1 || s.Columns[of].Max > c.Max:
		return fmt.Errorf("source column %q has ids from %v to %v; expected ids from 1 to %v (the "+
			"history column's max setting)", c.Of,
			s.Columns[of].Min, s.Columns[of].Max, c.Max)
	case c.Required:
		return errors.New("a history cannot be required, because each user's first row has an " +
			"empty history")
	}
	return nil
}

// maxGathered is the maximum number of values that are buffered while history columns are built
// from a file's rows. That many values take 256 MiB.
const maxGathered = 1 << 25

// Gathering buffers the rows of a file in order to build their histories once the whole file has
// been read.
type Gathering struct {
	schema    *Schema
	places    []int
	values    int // total number of values in the buffered rows
	events    []event
	direction *RowDirection // of the rows from Add
}

type event struct {
	line int
	row  Row
}

// gathered reports whether the column is a history: a sequence that is built from earlier rows.
func (c *Column) gathered() bool { return c.Kind == Sequence && c.Of != "" }

// NewGathering returns an empty Gathering, or nil if the schema has no history columns.
func NewGathering(s *Schema) *Gathering {
	if !slices.ContainsFunc(s.Columns, func(c Column) bool { return c.gathered() }) {
		return nil
	}
	return &Gathering{schema: s, places: s.places(), direction: NewRowDirection(s)}
}

// Gathers reports whether the schema has history columns: sequences that are built from earlier
// rows.
func (s *Schema) Gathers() bool { return NewGathering(s) != nil }

// Gather recomputes the history columns of the rows in place. The rows may come from several files,
// and are treated as if they formed one file.
//
// A row keeps its existing history if that is longer than the recomputed one. A history that came
// from a prediction request can be longer, for example.
func (s *Schema) Gather(rows []Row) {
	g := NewGathering(s)
	if g == nil {
		return
	}
	for _, row := range rows {
		g.events = append(g.events, event{row: row})
	}
	_ = g.Each(func(int, Row) error { return nil }) // fails only if the callback fails
}

// Add buffers a row. It returns an error if the memory limit is exceeded.
func (g *Gathering) Add(line int, row Row) error {
	if g.values += len(row); g.values > maxGathered {
		return fmt.Errorf("line %d: the file is too large: building histories needs all rows in "+
			"memory, and the limit is %d values; split the file", line, maxGathered)
	}
	g.events = append(g.events, event{line, row})
	g.direction.AddRow(row)
	return nil
}

// Each fills in the history of every row and passes the row to the callback, in time order.
func (g *Gathering) Each(do func(line int, row Row) error) error {
	if g.direction.Backwards() {
		slices.Reverse(g.events)
	}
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

// time returns the offset of the time column in a row, or -1 if there is none. A missing time is
// NaN, which sorts first.
func (g *Gathering) time() int {
	for i := range g.schema.Columns {
		if g.schema.Columns[i].Kind == Time {
			return g.places[i]
		}
	}
	return -1
}

// gather fills the row's history (column i) with the item ids from the same user's earlier rows.
// The `histories` map holds these ids for each user. gather then adds the row's own item to the
// map, unless the row's label is false.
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
	// Write the history, unless the row already has a longer one.
	if empty := len(into) - len(old); empty == 0 || into[empty-1] == 0 {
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

// parseSequence parses a whitespace-separated list of ids.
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

// ids converts a JSON list of numbers to a sequence.
func (c *Column) ids(list []any, into []float64) error {
	if c.Kind != Sequence {
		return fmt.Errorf("a list is not valid for a column of kind %s", c.Kind)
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

// newest validates the ids and copies them to the slice `into`. If there are too many ids, it keeps
// the last ones. If there are too few, it pads the start of the slice with zeros.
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
