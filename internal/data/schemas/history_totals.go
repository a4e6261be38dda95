package schemas

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"
)

func (s *Schema) hasTotals() bool { return s.History != nil && s.History.Totals }

// HasLines reports whether a schema with totals stores order lines. Rows that are totals already
// have their time in the key.
func HasLines(s *Schema) bool {
	return s.Problem() == Totals &&
		!slices.ContainsFunc(s.Columns, func(c Column) bool { return c.Kind == Time && c.Key })
}

// IsTotalsStep reports whether rows can be summed by steps of this length.
func IsTotalsStep(step time.Duration) bool {
	return step > 0 && step%time.Hour == 0 && (dayLength%step == 0 || step%dayLength == 0)
}

// CanBePlan reports whether History.Plans may name a column other than the label.
func CanBePlan(c *Column) bool {
	return c.Feature() && c.Of == "" && c.Since == "" && !c.FromHistory &&
		slices.Contains([]Kind{Numeric, Boolean, Category, ID}, c.Kind)
}

// HasPlanChange reports whether a plan has a feature for its distance from the recent mean.
func HasPlanChange(c *Column) bool { return c.Kind == Numeric || c.Kind == Boolean }

// totalsColumns is HistoryColumns for totals, in the order in which package totals computes them.
func totalsColumns(s *Schema, entity string) (columns []Column) {
	add := func(low, high float64, names ...string) {
		for _, name := range names {
			columns = append(columns, Column{Name: strings.ReplaceAll(entity, "+", "_") + "_" + name,
				Kind: Numeric, Min: low, Max: high, FromHistory: true})
		}
	}
	if entity != s.History.By[0] {
		add(-maxRatio, maxRatio, "excess_7", "excess_28")
		return columns
	}
	label := s.LabelColumn()
	horizon, step := HorizonAndStep(s.History)
	add(0, float64(horizon/max(step, 1)), "lead")
	add(label.Min, label.Max, levelFeature)
	add(0, label.Max-label.Min, scaleFeature)
	add(-maxRatio, maxRatio, "excess_1", "excess_7", "excess_28", "excess_all", "excess_season")
	add(0, 28, "idle")
	if len(s.History.Plans) > 0 { // an offer multiplies the level, but trees predict in units of the scale
		add(0, 2*maxRatio, "steadiness")
	}
	for _, name := range s.History.Plans {
		if k := s.column(name); k >= 0 && HasPlanChange(&s.Columns[k]) {
			width := max(s.Columns[k].Max-s.Columns[k].Min, oneIf(s.Columns[k].Kind == Boolean))
			add(-width, width, name+"_change")
		}
	}
	return columns
}

// completeTotals makes the table keep the ids of the series, so that forecasts can name them.
func (s *Schema) completeTotals() {
	if !s.History.Totals || len(s.History.By) == 0 {
		return
	}
	composeAll(s.History.Plans)
	for _, name := range EntityColumns(s, s.History.By[0]) {
		if k := s.column(name); k >= 0 && s.Columns[k].Entity {
			s.Columns[k].Keep = true
		}
	}
}

// checkCount accepts a schema without a history, because a draft checks its files before it has one.
func (s *Schema) checkCount() error {
	for i, c := range s.Columns {
		if c.Count && (c.Name != s.Label || c.Min > 1 || c.Max < 1 || s.History != nil && !s.hasTotals()) {
			return columnError(i, fmt.Errorf("column %s: count requires the label of totals, with a range "+
				"that includes 1", c.Name))
		}
	}
	return nil
}

// checkTotals requires valid entities.
func (s *Schema) checkTotals() error {
	h, label := s.History, s.LabelColumn()
	switch _, step := HorizonAndStep(h); {
	case !h.Totals && h.Plans != nil:
		return errors.New("plans requires totals: true")
	case !h.Totals:
		return nil
	case !IsTotalsStep(step):
		return errors.New("totals requires a horizon, and a step of whole days or of hours that " +
			"divide a day")
	case label.Kind != Numeric || label.LongTail || HasPending(label):
		return fmt.Errorf("totals requires that the label %s is numeric, without longTail or pending",
			s.Label)
	case s.LabelDelay != "" || h.Number != "":
		return errors.New("totals cannot be combined with labelDelay or number")
	}
	for i, name := range h.Plans {
		k := s.column(name)
		if k < 0 || name == s.Label || !CanBePlan(&s.Columns[k]) || slices.Index(h.Plans, name) < i {
			return fmt.Errorf("plans names %q; expected distinct numeric, boolean, category or id inputs",
				name)
		}
	}
	for _, c := range s.Columns {
		inEntity := func(entity string) bool { return slices.Contains(EntityColumns(s, entity), c.Name) }
		switch {
		case c.Owner && c.Required:
			return fmt.Errorf("totals must include the lines of guests; remove required from column %s",
				c.Name)
		case c.Kind == Text || c.Kind == Sequence || c.Kind == Image:
			return fmt.Errorf("totals cannot use column %s of kind %s; list it under ignore", c.Name, c.Kind)
		case (c.Owner || c.Group) && slices.ContainsFunc(h.By, inEntity):
			return fmt.Errorf("rows cannot be summed by %s, which is the owner or the group", c.Name)
		case inEntity(h.By[0]) && !c.Keep:
			return fmt.Errorf("forecasts must name their series; set keep: true on column %s", c.Name)
		}
	}
	return nil
}
