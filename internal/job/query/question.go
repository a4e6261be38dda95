// Package query answers questions about the rows of many nodes: counts, sums, means and quantiles.
// A question fixes the layout of an integer vector. Each node fills one from its table, a round
// adds them up, and the sum is the answer.
//
//	plan, err := query.Parse(spec.Query, schema) // on both sides
//	acc, err := plan.NewAccumulator(table)       // on a node
//	acc.Add(row)
//	answer := plan.Answer(sum)                   // on the leader, from the sum of acc.Scalars()
//
// Answers are exact, without noise. A node leaves out each cell with fewer than MinOwners owners.
// That rule does not reach the bins of a quantile's sketch, which show coordinators single values.
package query

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"choir.example/internal/data/schemas"
)

// Question is what a query asks about one table.
type Question struct {
	Where []Filter `json:"where,omitempty"` // all must hold
	// only rows of these days count; nil: all rows do
	Within *Days  `json:"within,omitempty"`
	Parts  []Part `json:"parts"`
	// the parts are those of Describe
	Describes bool `json:"describes,omitempty"`
	// the days that a part by the time column tells apart
	Days  *Days  `json:"days,omitempty"`
	Zooms []Zoom `json:"zooms,omitempty"`
}

// Filter holds for rows that have one of the values in a column of categories or booleans.
type Filter struct {
	Column string   `json:"column"`
	Values []string `json:"values"`
}

// Days is a range of days, counted from 1970. It includes both ends.
type Days struct {
	First int `json:"first"`
	Last  int `json:"last"`
}

// Part is one table of an answer. It has a cell for each combination of the values of By.
type Part struct {
	By       []string  `json:"by,omitempty"` // the time column stands for its days
	Measures []Measure `json:"measures,omitempty"`
}

// Measure is what a cell tells about a column of numbers or booleans, beside the count of values.
type Measure struct {
	Column   string    `json:"column"`
	Sum      bool      `json:"sum,omitempty"`
	Percents []float64 `json:"percents,omitempty"` // of its quantiles, from 1 to 99
}

// Zoom asks for finer bins between two values. It is a list, to keep the question short: the
// sketch's number, counted over all parts, cells and measures with quantiles; then both values.
type Zoom [3]float64

// MaxBytes bounds an encoded question, which is in the log.
const MaxBytes = 48 << 10

// Encode returns the only valid encoding of a question. Its numbers must be finite.
func (q *Question) Encode() []byte {
	b, err := json.Marshal(q)
	if err != nil {
		panic(err)
	}
	return b
}

// Decode reads what Encode wrote, and nothing else.
func Decode(b []byte) (*Question, error) {
	if len(b) > MaxBytes {
		return nil, fmt.Errorf("the question has %d bytes, want at most %d; list fewer values",
			len(b), MaxBytes)
	}
	q := &Question{}
	if err := json.Unmarshal(b, q); err != nil {
		return nil, fmt.Errorf("read the question: %w", err)
	}
	if !bytes.Equal(q.Encode(), b) {
		return nil, errors.New("the question has unknown keys, or is not in canonical form")
	}
	return q, nil
}

// Describe returns the parts that describe all columns of a schema that queries may read. It leaves
// out the quartiles if they would be too many.
func Describe(s *schemas.Schema) []Part {
	parts := []Part{{}}
	for i := range s.Columns {
		switch c := &s.Columns[i]; {
		case checkGroupable(c) == nil:
			parts = append(parts, Part{By: []string{c.Name}})
		case checkMeasurable(c) == nil:
			parts[0].Measures = append(parts[0].Measures,
				Measure{Column: c.Name, Sum: true, Percents: []float64{25, 50, 75}})
		}
	}
	if 3*len(parts[0].Measures) > maxQuantiles {
		for i := range parts[0].Measures {
			parts[0].Measures[i].Percents = nil
		}
	}
	return parts
}

// Columns returns the names of the columns that the question reads, in the schema's order.
func (p *Plan) Columns() (names []string) {
	for _, c := range p.Schema.Columns {
		if p.columns[c.Name] {
			names = append(names, c.Name)
		}
	}
	return names
}

// maxText bounds a question in words. The terms of a query list its columns anyway.
const maxText = 2 << 10

// String words the question for owners, officers and auditors.
func (p *Plan) String() string {
	var parts, conditions []string
	for _, part := range p.Parts {
		parts = append(parts, p.describe(part))
	}
	for _, f := range p.Where {
		conditions = append(conditions, quoted(f.Column)+" is "+quotedList(f.Values, " or "))
	}
	if p.Within != nil {
		conditions = append(conditions, "the day is "+p.Within.String())
	}
	text := truncate(strings.Join(parts, "; "))
	if len(conditions) > 0 {
		text += "; where " + truncate(strings.Join(conditions, " and "))
	}
	if n := len(p.Zooms); n > 0 {
		text += fmt.Sprintf("; with finer bins in %d of the ranges of values", n)
	}
	return text
}

func truncate(text string) string {
	if len(text) <= maxText {
		return text
	}
	return strings.ToValidUTF8(text[:maxText], "") + "… and more"
}

func (p *Plan) describe(part Part) string {
	requested := []string{"count of rows"}
	for _, m := range part.Measures {
		what := "count"
		switch {
		case m.Sum && len(m.Percents) > 0:
			what = "sum and quantiles"
		case m.Sum:
			what = "sum"
		case len(m.Percents) > 0:
			what = "quantiles"
		}
		requested = append(requested, what+" of "+quoted(m.Column))
	}
	var by []string
	for _, name := range part.By {
		if c, _ := column(p.Schema, name); c.Kind == schemas.Time {
			by = append(by, "day ("+p.Days.String()+")")
		} else {
			by = append(by, quoted(name))
		}
	}
	if len(by) == 0 {
		return strings.Join(requested, ", ")
	}
	return strings.Join(requested, ", ") + " by " + strings.Join(by, " and ")
}

// quoted quotes a name that could pass for several, or that a terminal would not show.
func quoted(name string) string {
	if q := strconv.Quote(name); strings.ContainsAny(name, " ,;") || len(q) > len(name)+2 {
		return q
	}
	return name
}

func quotedList(names []string, separator string) string {
	names = slices.Clone(names)
	for i, name := range names {
		names[i] = quoted(name)
	}
	return strings.Join(names, separator)
}

const daySeconds = 24 * 60 * 60

// AllDays are the days from 0001-01-01 to 9999-12-31.
func AllDays() Days { return Days{-719_162, 2_932_896} }

// DayOf returns the day that a time's own clock shows.
func DayOf(t time.Time) int {
	_, offset := t.Zone()
	seconds := t.Unix() + int64(offset)
	if seconds < 0 {
		seconds -= daySeconds - 1
	}
	return int(seconds / daySeconds)
}

// Date returns a day in the form 2026-03-31.
func Date(day int) string { return time.Unix(int64(day)*daySeconds, 0).UTC().Format(time.DateOnly) }

func (d *Days) String() string {
	switch all := AllDays(); {
	case d.First == d.Last:
		return Date(d.First)
	case d.First == all.First:
		return "up to " + Date(d.Last)
	case d.Last == all.Last:
		return "from " + Date(d.First)
	}
	return Date(d.First) + " to " + Date(d.Last)
}

func (d *Days) check() error {
	if all := AllDays(); d != nil && (d.First > d.Last || d.First < all.First || d.Last > all.Last) {
		return errors.New("a range of days ends before it begins, or lies outside the years 1 to 9999")
	}
	return nil
}
