package totals

import (
	"cmp"
	"maps"
	"math"
	"slices"
	"time"

	"choir.example/internal/data/schemas"
)

// Builder sums lines into a Table.
type Builder struct {
	t      *Table
	inputs []extent // the columns that a series takes from its oldest line
	sales  []int    // the number of lines other than 0 at each step
}

// NewBuilder returns a builder for lines of the schema s.
func NewBuilder(s *schemas.Schema, h *schemas.History, c Coverage) *Builder {
	b := &Builder{t: &Table{Coverage: c, layout: layoutOf(s, h), history: h, byID: map[uint64]*Series{},
		seasons: &seasonCache{}}, sales: make([]int, len(c.arrived))}
	for range h.Plans {
		b.t.shopPlans = append(b.t.shopPlans, map[int]float64{})
	}
	for _, column := range s.Columns {
		if column.Feature() || column.Entity && !column.Group {
			b.inputs = append(b.inputs, extentOf(s, column.Name))
		}
	}
	return b
}

// Follow makes the totals count cancelled lines if the job ignores the column that marks them,
// because the job's other nodes count such lines too. Call it before Add.
func (b *Builder) Follow(job *schemas.Schema) {
	t := b.t
	for _, c := range t.schema.Columns {
		if c.Cancelled && schemas.Ignores(job, append([]string{c.Name}, c.Aliases...)...) {
			place := extentOf(t.schema, c.Name).from
			t.cancelled = slices.DeleteFunc(t.cancelled, func(at int) bool { return at == place })
		}
	}
}

// Of returns the totals of files that are imported at the given time. The lines have the schema s.
func Of(s *schemas.Schema, now time.Time, files ...[]schemas.Row) *Table {
	return OfShop(s, now, nil, files...)
}

// OfShop is like Of for one shop's lines in files with several shops. `spans` holds the Days of the
// whole files.
func OfShop(s *schemas.Schema, now time.Time, spans []Span, files ...[]schemas.Row) *Table {
	survey := NewSurvey(s, s.History)
	survey.Cover(spans, now.Unix())
	for i, lines := range files {
		for _, line := range lines {
			survey.Add(string(rune(i)), line, now.Unix(), now.Unix())
		}
	}
	b := NewBuilder(s, s.History, survey.Coverage(now))
	for _, lines := range files {
		for _, line := range lines {
			b.Add(line)
		}
	}
	return b.Table()
}

// Add adds a line, unless its step is unknown, or it lacks its series or its label.
func (b *Builder) Add(line schemas.Row) {
	t := b.t
	w, dated := t.wall(line[t.time])
	id, named := t.id(line, 0)
	step, value := t.stepOf(w), line[t.label]
	if !dated || !named || math.IsNaN(value) || !t.isKnown(step) || step < t.from {
		return
	}
	s := t.byID[id]
	if s == nil {
		s = &Series{id: id, oldest: w, row: slices.Repeat(schemas.Row{math.NaN()}, len(line)),
			plans: make([]points[float64], len(t.plans))}
		t.byID[id] = s
	}
	b.describe(s, line, w)
	if value != 0 {
		b.sales[step-t.first]++
	}
	if t.isCancelled(line) { // it still shows that the shop was open, and what was planned
		value = 0
	}
	const maxValue = 1e30 // sums stay finite
	t.points += s.totals.add(step, float32(min(max(value, -maxValue), maxValue)), sum)
	for k, place := range t.plans {
		if place < 0 {
			continue
		}
		t.points += 2 * s.plans[k].add(step, line[place], first) // an empty cell may mean "no offer"
		switch other, seen := t.shopPlans[k][step]; {
		case seen && cmp.Compare(other, line[place]) != 0:
			t.shopPlans[k] = nil
		case t.shopPlans[k] != nil:
			t.shopPlans[k][step] = line[place]
		}
	}
}

// describe updates the ids and attributes of a series. Of two values, the older line's wins,
// because a later change, such as to "discontinued", was not known in advance.
func (b *Builder) describe(s *Series, line schemas.Row, w wallTime) {
	for _, e := range b.inputs {
		// The last value shows whether a kept id is missing.
		if math.IsNaN(s.row[e.to-1]) || w < s.oldest && !math.IsNaN(line[e.to-1]) {
			copy(e.of(s.row), e.of(line))
		}
	}
	s.oldest = min(s.oldest, w)
}

// Shrink drops the oldest steps, an eighth at a time, until the table fits in the given bytes.
func (b *Builder) Shrink(bytes int64) {
	if b.t.Bytes() <= bytes {
		return
	}
	for b.settle(); b.t.Bytes() > bytes/8*7; b.settle() {
		from := max(b.t.from, b.t.first)
		b.t.from = from + 1 + (b.t.End()-from)/8
	}
}

func (b *Builder) settle() {
	t := b.t
	t.points = 0
	for id, s := range t.byID {
		t.points += s.totals.settle(t.from, sum)
		for k := range s.plans {
			t.points += 2 * s.plans[k].settle(t.from, first)
		}
		if len(s.totals) == 0 {
			delete(t.byID, id)
		}
	}
}

// Table returns the result. The builder must not be used afterwards.
func (b *Builder) Table() *Table {
	b.settle()
	t := b.t
	for id, s := range t.byID {
		s.totals = slices.DeleteFunc(s.totals, func(p point[float32]) bool { return p.value == 0 })
		if len(s.totals) == 0 {
			delete(t.byID, id)
		}
		s.whole = !slices.ContainsFunc(s.totals, hasFraction)
		for _, column := range t.entities[0] {
			s.Names = append(s.Names, schemas.KeptID(column.of(s.row)))
		}
		t.clearNames(s.row)
	}
	t.series = slices.SortedFunc(maps.Values(t.byID), func(a, b *Series) int {
		return cmp.Or(slices.Compare(a.Names, b.Names), cmp.Compare(a.id, b.id))
	})
	t.sumShop()
	t.findClosures(b.sales)
	t.sumGroups()
	t.selectExamples()
	return t
}

func hasFraction(p point[float32]) bool { return float64(p.value) != math.Trunc(float64(p.value)) }

// sumShop sums all series.
func (t *Table) sumShop() {
	t.shop = make([]float64, len(t.arrived))
	for _, s := range t.series {
		for _, p := range s.totals {
			t.shop[int(p.step)-t.first] += max(float64(p.value), 0)
		}
	}
	t.all = &Series{}
	for i, total := range t.shop {
		if total > 0 {
			t.all.totals.add(t.first+i, float32(total), sum)
		}
	}
}

// sumGroups sums the series that share each further entity of History.By.
func (t *Table) sumGroups() {
	for k := 1; k < len(t.entities); k++ {
		groups := map[uint64]*Series{}
		for _, s := range t.series {
			id, _ := t.id(s.row, k) // series without a value form one group
			groups[id] = cmp.Or(groups[id], &Series{})
			groups[id].totals, s.groups = append(groups[id].totals, s.totals...), append(s.groups, groups[id])
		}
		for _, g := range groups {
			t.points += g.totals.settle(0, sum)
		}
	}
}
