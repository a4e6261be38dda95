package query

import (
	"math"
	"slices"
	"time"

	"choir.example/internal/data/schemas"
	"choir.example/internal/data/timezone"
)

// MinOwners protects individuals in query results. A node reports a count, sum or other aggregate
// only if it covers rows of at least this many distinct customers (row owners). In a table without
// an owner column, it is the minimum number of sessions, or else of rows.
const MinOwners = 10

// Accumulator computes a node's response to a query from the rows of one table. The response is a
// vector of integers whose layout is defined by Plan.
type Accumulator struct {
	plan    *Plan
	scalars []int64
	filters []grouper
	parts   []partLayout
	days    *dayReader // nil if the query does not use the time column

	owners []int // indexes of the owner columns in a row
	// `seen` tracks the distinct customers whose rows contribute to each aggregate, so that
	// MinOwners can be enforced. For each aggregate, it has one set per owner column.
	seen []ownerSet
}

type partLayout struct {
	axes   []grouper
	places []int // for each column that is aggregated, the index of its value in a row
}

// grouper assigns a row to one of a query's groups, as in SQL's GROUP BY, based on the value of one
// column.
type grouper struct {
	axis
	place  int   // index of the column's value in a row
	groups []int // maps a category or boolean value to its group; nil when grouping by day
}

// ownerSet counts the distinct customers whose rows contribute to one aggregate. It stops counting
// at MinOwners, which is enough for the aggregate to be reported.
type ownerSet struct {
	ids [MinOwners - 1]float64
	n   uint8
}

func (s *ownerSet) add(id float64) {
	if s.n == MinOwners || math.IsNaN(id) || slices.Contains(s.ids[:s.n], id) {
		return
	}
	if int(s.n) < len(s.ids) {
		s.ids[s.n] = id
	}
	s.n++
}

// Check returns an error if the query cannot or must not run on a table. The query comes with its
// own copy of the schema, which is untrusted. Check therefore uses the table's schema to decide
// which columns may be read. The error reveals nothing about the rows.
func (p *Plan) Check(table *schemas.Schema) error {
	for _, name := range p.Columns() {
		// cannot fail: the column was looked up when the query was planned
		want, _ := column(p.Schema, name)
		own, err := column(table, name)
		if err != nil {
			return err
		}
		if err := allow(own, "the query expects kind "+string(want.Kind),
			want.Kind); err != nil {
			return err
		}
		if own.Part != want.Part {
			return &ColumnError{name, "holds a different part of the time (such as the weekday or month) " +
				"than the query expects"}
		}
		if !schemas.SameDerivation(own, want) {
			return &ColumnError{name, "has different oneOf, filled, duration or since settings than the " +
				"query expects"}
		}
	}
	return nil
}

// Memory returns the maximum number of bytes that an Accumulator and its payload use.
func (p *Plan) Memory() int64 { return 16*int64(p.length) + 80*int64(p.aggregates) }

// NewAccumulator returns an empty accumulator for the rows of a table.
func (p *Plan) NewAccumulator(table *schemas.Schema) (*Accumulator, error) {
	if err := p.Check(table); err != nil {
		return nil, err
	}
	t := &Accumulator{plan: p, scalars: make([]int64, p.length)}
	place := func(name string) int {
		from, _ := table.Place(name)
		return from
	}
	for _, c := range table.Columns {
		if c.Owner {
			t.owners = append(t.owners, place(c.Name))
		}
	}
	// Sessions count only without an owner column, because one customer can have many.
	if session := schemas.SessionColumn(table); session != nil && t.owners == nil {
		t.owners = []int{place(session.Name)}
	}
	t.seen = make([]ownerSet, p.aggregates*len(t.owners))
	for _, f := range p.filters {
		t.filters = append(t.filters, grouperOf(axis{f.column, len(columnValues(f.column))}, table))
	}
	for _, part := range p.parts {
		var own partLayout
		for _, a := range part.axes {
			own.axes = append(own.axes, grouperOf(a, table))
		}
		for _, m := range part.measures {
			own.places = append(own.places, place(m.Column))
		}
		t.parts = append(t.parts, own)
	}
	if name := TimeColumn(p.Schema); p.columns[name] {
		t.days = &dayReader{place(name), time.UTC}
		if table.Zone() != "" {
			zone, err := timezone.Load(table.Zone())
			if err != nil {
				return nil, err
			}
			t.days.zone = zone
		}
	}
	return t, nil
}

// grouperOf returns a grouper that groups a table's rows by the column a.column. The table and the
// query may list the column's categories in different orders, so categories are matched by name, as
// in training jobs.
func grouperOf(a axis, table *schemas.Schema) grouper {
	s := grouper{axis: a}
	s.place, _ = table.Place(a.column.Name)
	switch a.column.Kind {
	case schemas.Boolean:
		s.groups = []int{0, 1}
	case schemas.Category:
		// cannot fail: Plan.Check has verified that the table has this column
		own, _ := column(table, a.column.Name)
		alone := func(c *schemas.Column, grow bool) *schemas.Schema {
			return &schemas.Schema{Label: table.Label, Grow: grow, FoldWidth: table.FoldWidth,
				Columns: []schemas.Column{{Name: c.Name, Kind: c.Kind, Categories: c.Categories}}}
		}
		terms := schemas.NewTerms(alone(own, table.Grow), alone(a.column, false))
		for i := range own.Categories {
			group := terms.Convert(schemas.Row{float64(i)})[0]
			if math.IsNaN(group) {
				group = float64(a.listed)
			}
			s.groups = append(s.groups, int(group))
		}
	}
	return s
}

// dayReader determines a row's day in the table's own time zone. A query is not allowed to choose
// the zone. Otherwise, subtracting the results of two queries with slightly different zones could
// isolate the rows of a few minutes.
type dayReader struct {
	place int
	zone  *time.Location
}

// noDay is the day number of a row whose time is missing.
const noDay = math.MinInt32

func (d *dayReader) of(row schemas.Row) int {
	if d == nil {
		return noDay
	}
	x := row[d.place]
	t := schemas.StoredTime(x)
	if t.IsZero() {
		return noDay
	}
	year, month, day := t.Date()
	switch float64(year*10_000 + int(month)*100 + day) {
	// x spells out a date in digits, such as 20260331. It is already a local date, so do not
	// convert it to the table's time zone.
	case math.Floor(x), math.Floor(x / 1e4), math.Floor(x / 1e6):
		return DayOf(t)
	}
	return DayOf(t.In(d.zone))
}

// group returns the index of the group to which s assigns a row. The day argument is the row's day
// number, and is used only if s groups by day.
func (t *Accumulator) group(s *grouper, row schemas.Row, day int) int {
	if s.groups != nil {
		if x := row[s.place]; !math.IsNaN(x) {
			return s.groups[int(x)]
		}
		return s.listed + 1
	}
	switch days := t.plan.Days; {
	case day == noDay:
		return s.listed + 1
	case day < days.First || day > days.Last:
		return s.listed
	default:
		return day - days.First
	}
}

// Add adds one row of the table to the aggregates.
func (t *Accumulator) Add(row schemas.Row) {
	p, day := t.plan, t.days.of(row)
	if p.Within != nil && (day < p.Within.First || day > p.Within.Last) {
		return
	}
	for i := range t.filters {
		if !p.filters[i].passes[t.group(&t.filters[i], row, day)] {
			return
		}
	}
	for i := range t.parts {
		cell, axes := 0, t.parts[i].axes
		for k := range axes {
			cell = cell*axes[k].axis.groups() + t.group(&axes[k], row, day)
		}
		t.addToCell(&p.parts[i], cell, t.parts[i].places, row)
	}
}

func (t *Accumulator) addToCell(p *part, cell int, places []int, row schemas.Row) {
	own, aggregate := t.scalars[p.at+cell*p.width:], p.firstAggregate+cell*(1+len(p.measures))
	t.count(own, aggregate, row)
	for k := range p.measures {
		m, x := &p.measures[k], row[places[k]]
		if math.IsNaN(x) {
			continue
		}
		t.count(own[m.at:], aggregate+1+k, row)
		if m.Sum {
			addTo(own[m.at+offsetRest:], x)
		}
		if len(m.Percents) > 0 {
			for _, h := range t.plan.sketches[p.sketch+cell*p.sketches+m.sketch] {
				t.scalars[h.bin(x)]++
			}
		}
	}
}

func (t *Accumulator) count(own []int64, aggregate int, row schemas.Row) {
	own[offsetCount]++
	for i, place := range t.owners {
		t.seen[aggregate*len(t.owners)+i].add(row[place])
	}
}

// Scalars finishes the accumulation and returns the node's response vector. It sets an aggregate to
// zero if it covers fewer than MinOwners customers. Rows with an empty owner column could all
// belong to one person, so they do not count towards that minimum.
func (t *Accumulator) Scalars() []int64 {
	for _, p := range t.plan.parts {
		for cell := range p.cells {
			own, aggregate := t.scalars[p.at+cell*p.width:], p.firstAggregate+cell*(1+len(p.measures))
			t.suppressSmall(own, aggregate)
			for k, m := range p.measures {
				stays := t.suppressSmall(own[m.at:], aggregate+1+k)
				if m.Sum && stays {
					carry(own[m.at+offsetRest:])
				} else if m.Sum {
					clear(own[m.at+offsetRest:][:sumLen])
				}
				if len(m.Percents) > 0 && !stays {
					for _, h := range t.plan.sketches[p.sketchOf(cell, m)] {
						clear(t.scalars[h.at:][:h.bins()])
					}
				}
			}
		}
	}
	return t.scalars
}

// suppressSmall reports whether an aggregate may be sent, which requires that it covers at least
// MinOwners customers. If it may not be sent, suppressSmall sets its row count to 0. If it may,
// suppressSmall sets its node count to 1, so that the sum over all nodes shows how many nodes
// contributed.
func (t *Accumulator) suppressSmall(own []int64, aggregate int) (stays bool) {
	few := func(s ownerSet) bool { return s.n < MinOwners }
	if own[offsetCount] < MinOwners ||
		slices.ContainsFunc(t.seen[aggregate*len(t.owners):][:len(t.owners)], few) {
		own[offsetCount] = 0
		return false
	}
	own[offsetNodes] = 1
	return true
}
