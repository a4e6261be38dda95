package schemas

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"choir.example/internal/config/setting"
)

// History makes the earlier rows of an entity, such as a customer or an item, inputs of the model.
// A table stores only raw rows. A job's schema has one more numeric column for each feature.
type History struct {
	// By lists the entities. Each is a column, several columns joined by "+", or "node" for all of
	// the node's rows.
	By []string `json:"by"`
	// Number names a numeric input that is compared with its entity's recent mean. It is optional.
	Number string `json:"number,omitempty"`
	// Horizon is how far ahead a series is forecast, such as 7d. Without it, the rows are events, and
	// Schema.LabelDelay says when their labels are known.
	Horizon string `json:"horizon,omitempty"`
	// Step is the time between the rows of a series, such as 1h, 1d, 7d or, for months, 30d.
	Step string `json:"step,omitempty"`
	// Totals makes a node sum its rows by step and by the first entity, and fill in zeros. The model
	// then forecasts every step up to the horizon from the newest totals.
	Totals bool `json:"totals,omitempty"`
	// Plans lists the inputs of totals that change from step to step, such as a discount. Any other
	// input is an attribute, which a series takes from its oldest row.
	Plans []string `json:"plans,omitempty"`
}

const (
	// NodeEntity is the entity that has all of a node's rows, unless a column has this name.
	NodeEntity = "node"
	// MaxEntities is the maximum length of History.By.
	MaxEntities = 4

	maxHistoryRows = 1e6
	maxHistoryDays = 1e4
	maxRatio       = 10
)

// EntityColumns returns the names of the columns that identify an entity of History.By. It returns
// nil for NodeEntity.
func EntityColumns(s *Schema, entity string) []string {
	switch {
	case s.column(entity) >= 0:
		return []string{entity}
	case entity == NodeEntity:
		return nil
	}
	return strings.Split(entity, "+")
}

// HistoryColumns returns the feature columns of one entity, in the order in which package history
// computes them.
func HistoryColumns(s *Schema, entity string) (columns []Column) {
	if s.History.Totals {
		return totalsColumns(s, entity)
	}
	add := func(like Column, names ...string) {
		for _, name := range names {
			columns = append(columns, Column{Name: strings.ReplaceAll(entity, "+", "_") + "_" + name,
				Kind: Numeric, Min: like.Min, Max: like.Max, LongTail: like.LongTail, FromHistory: true})
		}
	}
	label := *s.LabelColumn()
	if label.Kind == Boolean {
		label.Max = 1
	}
	if s.History.Horizon != "" {
		add(label, "mean_7")
		add(Column{Min: -maxRatio, Max: maxRatio}, "ratio_1", "ratio_28", "ratio_all", "ratio_season")
		add(label, levelFeature)
		add(Column{Max: max(-label.Min, label.Max)}, scaleFeature)
	} else {
		add(label, "mean_1", "mean_7", "mean_28", "mean_all")
		add(Column{Max: maxHistoryRows, LongTail: true}, "rows_1", "rows_7", "rows_28", "rows_all")
		add(Column{Max: maxHistoryDays, LongTail: true}, "days_since")
	}
	if k := s.column(s.History.Number); k >= 0 {
		c := &s.Columns[k]
		add(Column{Min: c.Min - c.Max, Max: c.Max - c.Min}, c.Name+"_change")
	}
	return columns
}

// HasHistoryColumns reports whether s is the schema of a job or model with history features.
func HasHistoryColumns(s *Schema) bool {
	return s != nil && s.History != nil && slices.ContainsFunc(s.Columns, isFromHistory)
}

func isFromHistory(c Column) bool { return c.FromHistory }

// WithHistoryColumns returns s with the feature columns that s.History describes, in place of any
// that it has. It returns s itself if there is no history.
func WithHistoryColumns(s *Schema) *Schema {
	if s.History == nil {
		return s
	}
	out := *WithoutHistoryColumns(s)
	for _, entity := range s.History.By {
		out.Columns = slices.Concat(out.Columns, HistoryColumns(s, entity))
	}
	return &out
}

// WithoutHistoryColumns returns s with only the columns that a table stores. It returns s itself if
// there are no others.
func WithoutHistoryColumns(s *Schema) *Schema {
	if !HasHistoryColumns(s) {
		return s
	}
	out := *s
	out.Columns = slices.DeleteFunc(slices.Clone(s.Columns), isFromHistory)
	return &out
}

// completeHistory marks the columns that identify entities, and reads those that were ignored.
func (s *Schema) completeHistory() {
	if s.History == nil {
		return
	}
	composeAll(s.History.By)
	s.History.Number = Composed(s.History.Number)
	for _, entity := range s.History.By {
		for _, name := range EntityColumns(s, entity) {
			if at := slices.Index(s.Ignore, name); at >= 0 {
				s.Ignore = slices.Delete(s.Ignore, at, at+1)
				if s.column(name) < 0 {
					s.Columns = append(s.Columns, Column{Name: name})
				}
			}
			if k := s.column(name); k >= 0 && !s.Columns[k].Entity {
				c := &s.Columns[k]
				c.Entity = c.Kind == "" || c.Kind == Key
				c.complete()
			}
		}
	}
	s.completeTotals()
}

func (s *Schema) checkHistory() error {
	h := s.History
	if h == nil {
		return s.checkHistoryColumns(nil)
	}
	number := s.column(h.Number)
	switch kind := s.LabelColumn().Kind; {
	case len(h.By) == 0 || len(h.By) > MaxEntities:
		return fmt.Errorf("by lists %d entities; expected 1 to %d, as in by: [customer, node]",
			len(h.By), MaxEntities)
	case kind != Boolean && kind != Numeric:
		return fmt.Errorf("the label %s has kind %s; expected boolean or numeric", s.Label, kind)
	case !slices.ContainsFunc(s.Columns, func(c Column) bool { return c.Kind == Time }):
		return errors.New("the schema needs a time column")
	case h.Number != "" && (number < 0 || s.Columns[number].Kind != Numeric || h.Number == s.Label ||
		s.Columns[number].FromHistory):
		return fmt.Errorf("number is %q; expected the name of a numeric input", h.Number)
	}
	if err := s.checkHorizon(); err != nil {
		return err
	}
	var features []Column
	for _, entity := range h.By {
		if err := s.checkEntity(entity); err != nil {
			return err
		}
		features = append(features, HistoryColumns(s, entity)...)
	}
	return cmp.Or(s.checkTotals(), s.checkHistoryColumns(features))
}

// HorizonAndStep returns the durations of a valid History. Both are 0 for events.
func HorizonAndStep(h *History) (horizon, step time.Duration) {
	horizon, _ = setting.ParseDuration(h.Horizon)
	step, _ = setting.ParseDuration(h.Step)
	return horizon, step
}

func (s *Schema) checkHorizon() error {
	h := s.History
	switch horizon, step := HorizonAndStep(h); {
	case h.Horizon == "" && h.Step == "" && s.LabelDelay == "":
		return errors.New("the schema must say when a label is known; set labelDelay for events " +
			"such as orders, or horizon and step under history for a forecast")
	case h.Horizon == "" && h.Step == "":
	case step < time.Second:
		return fmt.Errorf("step is %q; expected the time between the rows of a series, such as 1d",
			h.Step)
	case horizon < step || horizon%step != 0:
		return fmt.Errorf("horizon is %q; expected a multiple of the step, %s", h.Horizon, h.Step)
	}
	return nil
}

// checkEntity requires hashed ids, because a job's schema would publish listed ones.
func (s *Schema) checkEntity(entity string) error {
	for _, name := range EntityColumns(s, entity) {
		switch k := s.column(name); {
		case k < 0:
			return fmt.Errorf("by names %q, which is neither in columns nor in ignore", name)
		case s.Columns[k].Owner && !s.Columns[k].wide():
			return fmt.Errorf("the ids of an entity must be hashed; write the column as "+
				"{name: %s, owner: true}", name)
		case !s.Columns[k].Owner && !s.Columns[k].Entity:
			return fmt.Errorf("an entity cannot be an input, because its ids must stay on the node; "+
				"write the column as {name: %s, entity: true}", name)
		}
	}
	return nil
}

// checkHistoryColumns checks that the features' names are free, and that the schema has either none
// of the features or all of them as its last columns.
func (s *Schema) checkHistoryColumns(features []Column) error {
	seen := map[string]bool{}
	for _, f := range features {
		k := s.field(f.Name)
		if seen[f.Name] || k >= 0 && !s.Columns[k].FromHistory || slices.Contains(s.Ignore, f.Name) {
			return fmt.Errorf("the name of the feature %s is in use; rename that column, and list each "+
				"entity once", f.Name)
		}
		seen[f.Name] = true
	}
	first := slices.IndexFunc(s.Columns, isFromHistory)
	matches := func(c, f Column) bool { return c.FromHistory && c.Name == f.Name && !c.Required }
	if first >= 0 && !slices.EqualFunc(s.Columns[first:], features, matches) {
		return errors.New("the columns with fromHistory do not match these settings; remove them, " +
			"because choir adds them to a job's schema")
	}
	return nil
}
