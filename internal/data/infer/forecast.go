package infer

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"choir.example/internal/data/dialects"
	"choir.example/internal/data/schemas"
	"choir.example/internal/data/series"
	"choir.example/internal/usererr"
)

const day = 24 * time.Hour

// forecast drafts the history of time series, or of lines that a node sums into series.
type forecast struct {
	*collection
	when  *profile
	times []float64   // of each row
	set   *series.Set // nil unless the rows are series already
	ids   []int32     // each row's series
}

// forecastsNumber reports whether --horizon makes a label numeric, however few its values are.
func (d *drafter) forecastsNumber(p *profile) bool {
	return d.choices.Horizon != "" && d.how.Positive == "" && !d.choices.Filled &&
		d.choices.Since == "" && (p.kind == "" || p.kind == schemas.Numeric) && p.fits(schemas.Numeric) &&
		p.values > p.nullWords && (p.low != 0 || p.high != 0)
}

// history chooses the series, the step and the horizon, and whether to sum the rows.
func (f *forecast) history(d *Draft) (h *schemas.History, err error) {
	ch, sorted := f.choices, sortedNumbers(f.times)
	h = &schemas.History{By: slices.Clone(ch.History)}
	if f.set != nil && f.isAccidental() {
		f.set = nil
	}
	switch {
	case len(sorted) == 0:
		return nil, fmt.Errorf("--horizon: column %s has no date after 1970", f.when.name)
	case h.By == nil && f.set == nil:
		return nil, f.errNoSeries(d.Schema)
	case h.By == nil:
		h.By = []string{f.seriesEntity(d.Schema, f.set)}
	case f.set == nil && h.By[0] == schemas.NodeEntity: // any other entity is finer
		h.By = append(h.By[1:], h.By[0])
	}
	if f.step, err = f.chooseStep(); err != nil {
		return nil, err
	}
	why := f.whyNoTotals(d.Schema, h.By, sorted[0])
	if why != "" && (f.set == nil || f.step != f.set.Step || d.Schema.LabelColumn().Count) {
		return nil, usererr.WithHint(fmt.Errorf("--horizon requires time series, and the rows cannot be "+
			"summed into any, because %s", why), "to predict an outcome of each row, omit --horizon and "+
			"--step, and pass --label-delay")
	}
	h.Step, h.Totals = series.Format(f.step), why == ""
	if h.Totals && f.set != nil && ch.Step == "" && f.hasUnknownSteps(f.column(d.Schema.Label)) {
		h.Totals = false
		d.Remarks = append(d.Remarks, "absent and empty values of "+d.Schema.Label+" count as unknown, "+
			"so the model has no totals and no --next; if they mean 0, pass --step "+h.Step)
	}
	if !h.Totals && d.Schema.LabelColumn().Kind == schemas.Numeric {
		entity := f.seriesEntity(d.Schema, f.set)
		if h.By = f.withSeries(h.By, entity); len(h.By) > schemas.MaxEntities {
			return nil, usererr.Usage("--history lacks "+entity+", which identifies a series",
				"put it in the place of another entity")
		}
	}
	h.Horizon, err = series.Horizon(cmp.Or(ch.Horizon, "1"), f.step)
	if err == nil && len(f.times) >= d.Rows { // a huge file's later times are not recorded
		err = checkHorizon(h, sorted)
	}
	return h, err
}

// isAccidental reports whether lines only resemble series, as when a shop sells something every
// minute, or no two lines of a day share their item and their price.
func (f *forecast) isAccidental() bool {
	by, set := f.choices.History, f.set
	if _, err := series.Horizon(f.choices.Horizon, day); by == nil || err != nil {
		return false
	}
	unnamed := slices.ContainsFunc(set.Columns,
		func(name string) bool { return !slices.Contains(f.entityColumns(by...), f.column(name)) })
	return set.Absent > .5 && unnamed || set.Step < day && (f.group != "" ||
		set.Absent > maxAbsent && !schemas.IsTotalsStep(set.Step) ||
		len(set.Columns) == 0 && slices.Max(f.seriesIDs(f.entityColumns(by...))) > slices.Max(set.IDs))
}

func (f *forecast) errNoSeries(s *schemas.Schema) error {
	item, best := "COLUMN", -1
	for _, one := range f.columns {
		if p := one.all; one.name != s.Label && one.mayBeEntity() && p.recurs() && !p.group &&
			p.personal == "" && p.identifierRank() > best {
			item, best = one.name, p.identifierRank()
		}
	}
	return usererr.Usage("--horizon requires time series, or --history to sum the rows into series",
		fmt.Sprintf("pass %s for the totals of each %s, or --history node for those of the whole shop; "+
			"to predict an outcome of each row, pass --label-delay instead of --horizon",
			dialects.FlagText("history", item), item))
}

func (f *forecast) chooseStep() (time.Duration, error) {
	var own time.Duration // the finest step that the rows allow
	if f.set != nil {
		own = f.set.Step
	} else if gap := series.Gap(f.nodeIDs(), f.times); gap >= 7*day {
		own = gap
	} else if wholeDays(f.times) {
		own = day
	}
	if f.choices.Step == "" {
		return cmp.Or(own, day), nil
	}
	step, err := series.ParseStep(f.choices.Step)
	if err == nil && step < own {
		err = usererr.Usage(fmt.Sprintf("--step is %s, but the times in column %s are %s apart",
			f.choices.Step, f.when.name, series.Format(own)), "omit --step, or export finer times")
	}
	return step, err
}

// whyNoTotals says why the rows must not be summed, or returns "".
func (f *forecast) whyNoTotals(s *schemas.Schema, by []string, firstTime float64) string {
	isCycle := func(name string) bool { return f.column(name).all.header.Cycle }
	switch label := s.LabelColumn(); {
	case label.Kind != schemas.Numeric || label.Duration != "":
		return "the label " + s.Label + " is not an amount"
	case f.areRegularOrders(s, by):
		return "each row is a customer's order"
	case s.LabelDelay != "" || schemas.HasPending(label):
		return "the label has a delay or pending values"
	case !schemas.IsTotalsStep(f.step) || firstTime <= 366*secondsPerDay:
		return "totals need dates after 1970, and a step of whole days or of hours that divide a day"
	case f.set != nil && f.choices.Step == "" && slices.ContainsFunc(f.set.Columns, isCycle):
		return "a second column holds a part of the time"
	}
	for _, c := range s.Columns {
		switch one := f.column(c.Name); {
		case one == nil:
		case (c.Owner || c.Group) && slices.Contains(f.entityColumns(by...), one):
			return "column " + c.Name + " is the owner or the group"
		case one.all.kept && c.Feature() && !schemas.CanBePlan(&c):
			return "column " + c.Name + " in --keep is neither a number nor a category"
		}
	}
	return ""
}

// areRegularOrders reports whether the rows are customers' orders that happen to be evenly spaced.
// Unless the user asks for a forecast, each is predicted from its own columns.
func (f *forecast) areRegularOrders(s *schemas.Schema, by []string) bool {
	customer := schemas.CustomerColumn(s)
	return f.choices.Horizon == "" && customer != "" &&
		!slices.Contains(f.entityColumns(by...), f.column(customer))
}

// hasUnknownSteps reports whether series have gaps that are probably not zeros: if no value comes
// near 0, as with prices, or if labels are empty and the user has not asked for a forecast.
func (f *forecast) hasUnknownSteps(label *sharedColumn) bool {
	p := label.all
	empty := 100*p.missing(len(f.times)) > len(f.times)
	gaps := empty || f.set.Absent > .01 && f.set.Absent <= maxAbsent
	return f.choices.Horizon == "" && empty || gaps && p.isFarFromZero()
}

// finish adapts a draft that has its history to forecasting. `before` is its schema without one.
func (f *forecast) finish(d *Draft, before *schemas.Schema) error {
	s := d.Schema
	if f.set != nil {
		f.ids = f.set.IDs
		if s.LabelColumn().Kind == schemas.Numeric {
			f.putSeriesFirst(d, f.seriesEntity(before, f.set))
		}
	}
	sparse := false
	if s.History.Totals {
		f.ids = f.seriesIDs(f.entityColumns(s.History.By[0]))
		if err := f.setCancelled(d); err != nil {
			return err
		}
		sparse = f.fitTotals(d)
	} else if s.LabelColumn().Kind == schemas.Numeric {
		if err := f.checkAbsentSteps(s); err != nil {
			return err
		}
	}
	if !f.areRegularOrders(s, s.History.By) {
		f.keepKnownInputs(d, sparse)
		f.keepCalendar(d)
	}
	if f.choices.Key == nil && !s.Keyed() {
		f.setStepKey(d)
	}
	return d.Schema.Validate()
}

// setStepKey makes the time and the series the key, unless the rows may be lines. Two lines of a
// later file could share both.
func (f *forecast) setStepKey(d *Draft) {
	s := d.Schema
	names, ids := schemas.EntityColumns(s, s.History.By[0]), f.ids
	if f.set != nil {
		names, ids = f.set.Columns, f.set.IDs
	}
	// Lines at random times would have had this many duplicates.
	const minDuplicates = 3
	duplicates, rows := 0.0, map[int32]float64{}
	times := float64(len(slices.Compact(sortedNumbers(f.times))))
	for _, id := range ids {
		duplicates += rows[id] / times
		rows[id]++
	}
	if f.set != nil && (!s.History.Totals || f.set.Absent <= maxAbsent) ||
		schemas.CustomerColumn(s) == "" && duplicates >= minDuplicates &&
			(f.set != nil || wholeDays(f.times)) {
		f.setSeriesKey(d, append(named(f.options.NodesBy, f.when.name), names...))
	}
}

// entityColumns returns the existing columns that the entities name.
func (c *collection) entityColumns(entities ...string) (columns []*sharedColumn) {
	for _, entity := range entities {
		names := []string{entity}
		if c.column(entity) == nil {
			names = strings.Split(entity, "+")
		}
		for _, name := range names {
			if one := c.column(name); one != nil {
				columns = append(columns, one)
			}
		}
	}
	return columns
}

// seriesIDs numbers the combinations of a row's node and its values in the columns.
func (c *collection) seriesIDs(columns []*sharedColumn) []int32 {
	ids := c.nodeIDs()
	for _, one := range columns {
		ids = pairIDs(ids, c.valueIDs(one))
	}
	return ids
}

func pairIDs(a, b []int32) []int32 {
	return series.DenseIDs(len(a), func(i int) [2]int32 { return [2]int32{a[i], b[i]} })
}
