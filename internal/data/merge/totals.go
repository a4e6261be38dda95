package merge

import (
	"slices"

	"choir.example/internal/data/schemas"
)

// mergeTotals gives the history totals and plans if any draft has totals. Columns come first.
func (m *merger) mergeTotals() {
	summed := slices.DeleteFunc(slices.Clone(m.drafts),
		func(d Source) bool { return d.Schema.Problem() != schemas.Totals })
	if len(summed) == 0 || m.out.History == nil {
		return
	}
	s, h := *m.out, *m.out.History
	s.History, s.Columns, h.Totals = &h, slices.Clone(s.Columns), true
	at := slices.IndexFunc(h.By, func(entity string) bool { return m.isSeriesOf(summed[0], entity) })
	if at > 0 {
		h.By = slices.Concat(h.By[at:at+1], h.By[:at], h.By[at+1:])
	}
	for i := range s.Columns {
		switch c := &s.Columns[i]; {
		case c.Entity:
			c.Keep = slices.Contains(schemas.EntityColumns(&s, h.By[0]), c.Name)
		case c.Name != s.Label && schemas.CanBePlan(c) && m.find(c.Name).isPlan(summed):
			h.Plans = append(h.Plans, c.Name)
		}
	}
	if err := s.Validate(); err != nil && !schemas.HasLines(&s) { // lines are no series without totals
		m.conflict("%s has totals, but the merged schema cannot: %v; draft again with the same --step, "+
			"--history and --label-delay", summed[0].Name, err)
		return
	}
	*m.out = s
	for _, d := range m.drafts {
		switch {
		case !d.Schema.Problem().IsForecast(): // it says nothing about absent steps
		case d.Schema.Problem() != schemas.Totals:
			m.conflict("a step without rows counts as 0 in %s, but as unknown in %s; draft again with the "+
				"same --step", summed[0].Name, d.Name)
		case m.History == nil && !m.isSeriesOf(d, h.By[0]):
			m.conflict("%s sums its rows by %s, but %s by %s; choose one with --history", summed[0].Name,
				h.By[0], d.Name, d.Schema.History.By[0])
		}
	}
}

// isSeriesOf reports whether a merged entity is the series of a draft with totals.
func (m *merger) isSeriesOf(d Source, entity string) bool {
	own, merged := schemas.EntityColumns(d.Schema, d.Schema.History.By[0]),
		schemas.EntityColumns(m.out, entity)
	return len(own) == len(merged) && !slices.ContainsFunc(own,
		func(name string) bool { return !slices.Contains(merged, m.find(name).names[0]) })
}

// isPlan reports whether an input may vary within a series, given the drafts with totals.
func (c *column) isPlan(summed []Source) bool {
	isAttribute := false
	for _, d := range summed {
		for _, name := range c.names {
			if slices.Contains(d.Schema.History.Plans, name) || slices.Contains(c.ignoredBy, d.Name) {
				return true
			}
		}
		isAttribute = isAttribute || c.isIn(d.Name)
	}
	return !isAttribute
}
