// Package query implements federated queries over the rows of many nodes: counts, sums, means and
// quantiles. A query (type Question) determines the layout of an integer vector. Each node fills in
// a vector from its table, a round adds up the vectors, and the result (type Answer) is read from
// the sum.
//
//	plan, err := query.Parse(spec.Query, schema) // on both sides
//	acc, err := plan.NewAccumulator(table)       // on a node
//	acc.Add(row)
//	answer := plan.Answer(sum)                   // on the leader, from the sum of acc.Scalars()
//
// Results are exact, without noise. A node suppresses every cell that covers fewer than MinOwners
// row owners. This rule does not apply to the bins of a quantile sketch, which can reveal single
// values to the coordinators.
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

// Question is the definition of a query on one table.
type Question struct {
	Where []Filter `json:"where,omitempty"` // a row must match all filters
	// Within restricts the query to the rows in a range of days. If it is nil, all rows are
	// included.
	Within *Days  `json:"within,omitempty"`
	Parts  []Part `json:"parts"`
	// Describes is true if the query summarises a whole table. Its Parts field then comes from the
	// Describe function.
	Describes bool `json:"describes,omitempty"`
	// Days is the range of days to report separately in result tables that group by the time
	// column.
	Days  *Days  `json:"days,omitempty"`
	Zooms []Zoom `json:"zooms,omitempty"`
}

// Filter matches the rows in which a category or boolean column has one of the given values.
type Filter struct {
	Column string   `json:"column"`
	Values []string `json:"values"`
}

// Days is an inclusive range of days, counted from 1970-01-01.
type Days struct {
	First int `json:"first"`
	Last  int `json:"last"`
}

// Part defines one table of the result. The table has a cell for each combination of values of the
// By columns.
type Part struct {
	By       []string  `json:"by,omitempty"` // columns to group by; times are grouped by day
	Measures []Measure `json:"measures,omitempty"`
}

// Measure selects the aggregates to compute for a numeric or boolean column in each cell. The
// number of values is always computed.
type Measure struct {
	Column   string    `json:"column"`
	Sum      bool      `json:"sum,omitempty"`
	Percents []float64 `json:"percents,omitempty"` // the percentiles to compute, from 1 to 99
}

// Zoom requests an extra histogram with finer bins, to estimate a quantile more precisely. Element
// 0 is the index of the histogram to refine. Elements 1 and 2 are the lower and upper ends of the
// range to cover.
//
// A query has one histogram for each column and group of rows, and all of them are numbered in one
// sequence. Zoom is an array rather than a struct to keep the encoded query short.
type Zoom [3]float64

// MaxBytes is the maximum size of an encoded query, which is stored in the log.
const MaxBytes = 48 << 10

// Encode returns the canonical encoding of a query. All numbers in the query must be finite.
func (q *Question) Encode() []byte {
	b, err := json.Marshal(q)
	if err != nil {
		panic(err)
	}
	return b
}

// Decode parses a query. It accepts only the canonical encoding that Encode produces.
func Decode(b []byte) (*Question, error) {
	if len(b) > MaxBytes {
		return nil, fmt.Errorf("the encoded query is %d bytes long; expected at most %d; list "+
			"fewer values",
			len(b), MaxBytes)
	}
	q := &Question{}
	if err := json.Unmarshal(b, q); err != nil {
		return nil, fmt.Errorf("decode the query: %w", err)
	}
	if !bytes.Equal(q.Encode(), b) {
		return nil, errors.New("the query has unknown keys or is not in the canonical JSON encoding")
	}
	return q, nil
}

// Describe returns the Parts of a query that summarises a whole table with the given schema. The
// summary covers every column that queries are allowed to read. It includes the quartiles of
// numeric columns, unless they would exceed the limit on the number of quantiles.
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

// Columns returns the names of the columns that the query reads, in the schema's order.
func (p *Plan) Columns() (names []string) {
	for _, c := range p.Schema.Columns {
		if p.columns[c.Name] {
			names = append(names, c.Name)
		}
	}
	return names
}

// maxText limits the length of a query's human-readable description. A truncated description cannot
// hide a column from a privacy officer, because the job terms list the columns separately.
const maxText = 2 << 10

// String describes the query in words for node owners, officers and auditors.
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

// quoted puts a name in quotes if it contains separators or characters that a terminal would not
// display.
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

// AllDays returns the range from 0001-01-01 to 9999-12-31.
func AllDays() Days { return Days{-719_162, 2_932_896} }

// DayOf returns the day number of t in t's own time zone.
func DayOf(t time.Time) int {
	_, offset := t.Zone()
	seconds := t.Unix() + int64(offset)
	if seconds < 0 {
		seconds -= daySeconds - 1
	}
	return int(seconds / daySeconds)
}

// Date formats a day number as a date such as 2026-03-31.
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
		return errors.New("the range of days ends before it starts, or is outside the years 1 to 9999")
	}
	return nil
}
