package infer

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"regexp"
	"slices"
	"strings"

	"choir.example/internal/data/schemas"
	"choir.example/internal/data/series"
	"choir.example/internal/usererr"
)

const (
	// A column of events with fewer distinct ids serves better as a category than as an entity.
	minEntities = 20
	// Events get a history by default if they span this many label delays. Rows of the first delay
	// know no earlier label, and those of the last do not train.
	minDelays = 3
	// A forecast cannot exceed its label's range, so the draft leaves room for years of growth.
	forecastHeadroom = 5
)

// entityNames matches the names of ids whose recent outcomes matter more than their identity.
var entityNames = regexp.MustCompile(
	`(?i)(terminal|merchant|device|seller|终端|商户|设备)[ _-]?(id|no|number|code|号|编号)?$`)

// setHistory gives the draft its history features, or suggests the flag that would. It needs the
// owner column and the key.
func (c *collection) setHistory(all *drafter, out *Draft) error {
	ch, s, when := c.choices, out.Schema, all.timeColumn()
	asked := ch.History != nil || ch.Horizon != ""
	kind := s.LabelColumn().Kind
	possible := when != nil && !when.clock && (kind == schemas.Boolean || kind == schemas.Numeric)
	switch {
	case slices.Contains(ch.History, None), !asked && !possible:
		return nil
	case !possible:
		return usererr.WithHint(errors.New("--history and --horizon require a date column, and a label "+
			"that is a number or has two values"), "check --time and --label, or omit these flags")
	}
	times := c.instants(c.column(when.name))
	h, set := &schemas.History{By: slices.Clone(ch.History)}, c.findSeries(s, when, times)
	f := &forecast{collection: c, when: when, times: times, set: set}
	if set != nil {
		c.step = set.Step
	}
	var err error
	switch {
	case set != nil && (asked || c.forecast), ch.Horizon != "":
		h, err = f.history(out)
	case set != nil:
		out.Remarks = append(out.Remarks, "the rows form time series; to forecast them from their "+
			"earlier values, pass the number of steps ahead, such as --horizon 1")
	case asked && s.LabelDelay == "":
		err = usererr.Usage("--history requires --label-delay or --horizon, because the rows are not "+
			"time series", "say how long after a row's time its label is known, such as --label-delay 30d, "+
			"or how far ahead to forecast totals, such as --horizon 14d")
	case !asked:
		h.By = c.eventEntities(out, sortedNumbers(times))
	}
	if err != nil || h.By == nil {
		return err
	}
	with := *out
	switch err := c.applyHistory(&with, h); {
	case err != nil && asked:
		return fmt.Errorf("--history: %w", err)
	case err != nil:
		out.Warnings = append(out.Warnings, "the schema has no history features: "+err.Error())
	default:
		*out = with
		if h.Horizon != "" {
			return f.finish(out, s)
		}
	}
	return nil
}

// instants returns a column's Unix times in all files. Those that history cannot use are NaN.
func (c *collection) instants(column *sharedColumn) (times []float64) {
	for i, e := range c.files {
		times = slices.Grow(times, e.logged)
		if column.in[i] == nil {
			times = append(times, slices.Repeat([]float64{math.NaN()}, e.logged)...)
			continue
		}
		for _, t := range e.instants(column.in[i]) {
			if t < 0 {
				t = math.NaN()
			}
			times = append(times, t)
		}
	}
	return times
}

// cells returns a column's values in all files. They are empty in a file that lacks it.
func (c *collection) cells(column *sharedColumn) (cells []string) {
	for i, e := range c.files {
		if p := column.in[i]; p != nil {
			cells = e.appendCells(cells, p)
		} else {
			cells = append(cells, make([]string, e.logged)...)
		}
	}
	return cells
}

// mayBeEntity reports whether the draft may choose a column to identify an entity.
func (s *sharedColumn) mayBeEntity() bool {
	return !slices.Contains(s.in, nil) && s.every(func(p *profile) bool {
		return !p.namesNodes && !p.lists && !p.rounded && p.unusable == "" && !p.isDates() &&
			(p.whole && !p.header.Measure || !p.fits(schemas.Numeric))
	})
}

// findSeries returns the files' time series, or nil. Without --horizon, the label must be a number
// other than a duration, which would not be known at the next step.
func (c *collection) findSeries(s *schemas.Schema, when *profile, times []float64) *series.Set {
	if label := s.LabelColumn(); c.choices.Horizon == "" &&
		(label.Kind != schemas.Numeric || label.Duration != "" || c.group != "") {
		return nil
	}
	return c.seriesOver(c.column(when.name), c.column(s.Label), times)
}

// valueIDs numbers the values of a column that all files have.
func (c *collection) valueIDs(column *sharedColumn) []int32 {
	cells := c.cells(column)
	return series.DenseIDs(len(cells), func(i int) string { return cells[i] })
}

// nodeIDs numbers each row's node.
func (c *collection) nodeIDs() (nodes []int32) {
	if shop := c.column(c.options.NodesBy); shop != nil && len(c.files) == 1 {
		return c.valueIDs(shop)
	}
	for i, e := range c.files {
		nodes = append(nodes, slices.Repeat([]int32{int32(i)}, e.logged)...)
	}
	return nodes
}

// seriesOver returns the series over a column's times, or nil. The label is nil while unknown.
func (c *collection) seriesOver(when, label *sharedColumn, times []float64) *series.Set {
	rank := func(s *sharedColumn) int { return cmp.Or(s.all, cmp.Or(s.in...)).identifierRank() }
	columns := slices.SortedStableFunc(slices.Values(c.columns),
		func(a, b *sharedColumn) int { return rank(b) - rank(a) })
	return c.seriesAmong(slices.DeleteFunc(columns,
		func(one *sharedColumn) bool { return one == when || one == label }), times)
}

// seriesAmong returns the series that some of the columns identify, or nil.
func (c *collection) seriesAmong(columns []*sharedColumn, times []float64) *series.Set {
	return series.Find(c.nodeIDs(), times, func(yield func(series.Column) bool) {
		for _, one := range columns {
			if one.mayBeEntity() && !yield(series.Column{Name: one.name, Values: c.valueIDs(one)}) {
				return
			}
		}
	})
}

// seriesEntity returns the entity that identifies a series on its node.
func (c *collection) seriesEntity(s *schemas.Schema, set *series.Set) string {
	// An hour beside the date is part of the time, and stays an input.
	names := slices.DeleteFunc(slices.Clone(set.Columns),
		func(name string) bool { return c.column(name).all.header.Cycle })
	if c.options.NodesBy != "" {
		// The column is an input only if each of its values gets its own node; see listNodes.
		shop := c.column(c.options.NodesBy).name
		if k := schemas.ColumnIndex(s, shop); k < 0 || !s.Columns[k].Feature() {
			names = slices.Insert(names, 0, shop)
		}
	}
	return cmp.Or(strings.Join(names, "+"), schemas.NodeEntity)
}

// eventEntities returns the default entities of events: the owner, and other ids that recur. If the
// label delay or the sorted times do not allow a history, it suggests a flag instead.
func (c *collection) eventEntities(out *Draft, times []float64) (by []string) {
	s := out.Schema
	for _, one := range c.columns {
		p, h, k := one.all, one.all.header, schemas.ColumnIndex(s, one.name)
		owner := k >= 0 && s.Columns[k].Owner
		listed := k >= 0 && s.Columns[k].Feature() && !s.Columns[k].Hashed
		isID := entityNames.MatchString(p.name) ||
			!listed && !h.Reference && !h.Contact && (h.Staff && !h.Name || h.ID && !h.Person)
		if !owner && (!isID || p.group) || p.excluded || p.kept || one.name == s.Label ||
			!one.mayBeEntity() {
			continue
		}
		switch ids, events := c.countEvents(one); {
		case owner && 10*ids < 9*events:
			by = slices.Insert(by, 0, one.name)
		case ids >= minEntities && rowsPerID*ids <= events && 10*p.values >= 9*out.Rows:
			by = append(by, one.name)
		}
	}
	by = by[:min(len(by), schemas.MaxEntities)]
	switch {
	case by == nil || len(times) == 0:
	case s.LabelDelay == "":
		out.Remarks = append(out.Remarks, fmt.Sprintf("to use the history of each %s as an input, say "+
			"when a label is known, such as --label-delay 30d", strings.Join(by, " and each ")))
	case times[len(times)-1]-times[0] < minDelays*schemas.LabelDelay(s).Seconds():
		out.Remarks = append(out.Remarks, fmt.Sprintf("the schema has no history features, because the "+
			"rows span less than %d label delays; export a longer period, or pass --history %q",
			minDelays, strings.Join(by, ",")))
	default:
		return by
	}
	return nil
}

// countEvents counts a column's distinct ids, and the rows or groups that have one.
func (c *collection) countEvents(column *sharedColumn) (ids, events int) {
	cells := c.cells(column)
	if c.group != "" {
		for _, r := range repeatsIn(c.cells(c.column(c.group))) {
			cells[r.row] = ""
		}
	}
	return countCells(cells)
}

// applyHistory gives the draft a copy of its schema with the history, and checks the files with it.
func (c *collection) applyHistory(d *Draft, h *schemas.History) error {
	d.Schema = new(*d.Schema)
	for i, entity := range h.By {
		names := []string{entity}
		if c.column(entity) == nil {
			names = schemas.EntityColumns(d.Schema, entity)
		}
		for k, name := range names {
			column := c.column(name)
			if column == nil {
				return c.files[0].noColumn(name)
			}
			if err := c.setEntity(d, column, h.Totals); err != nil {
				return err
			}
			names[k] = column.name
		}
		h.By[i] = cmp.Or(strings.Join(names, "+"), entity)
	}
	if h.Totals {
		dropUnsummable(d)
	}
	d.numbers = slices.DeleteFunc(c.rankNumbers(d.Schema),
		func(name string) bool { return h.Totals || h.Horizon != "" && !c.column(name).all.kept })
	d.Schema.History, h.Number = h, cmp.Or(d.numbers...)
	if d.Schema.Problem().IsForecast() && d.Schema.LabelColumn().Max > 1 {
		d.Schema.Columns = slices.Clone(d.Schema.Columns)
		d.Schema.LabelColumn().Max *= forecastHeadroom
	}
	if err := c.checkSchema(d.Schema); err != nil {
		return err
	}
	for _, column := range d.Schema.Columns {
		if column.Entity {
			d.withdrawLeakWarning(column.Name)
		}
	}
	return nil
}

// setEntity makes the draft store a column as a hash, whatever its kind has been.
func (c *collection) setEntity(d *Draft, column *sharedColumn, keep bool) error {
	d.Schema, d.Ignored = c.withoutIgnoring(d.Schema, d.Ignored, column)
	s, k := d.Schema, schemas.ColumnIndex(d.Schema, column.name)
	entity := schemas.Column{Name: column.name, Kind: schemas.Key, Entity: true, Keep: keep,
		Inherit: inherits(d, column.name), Aliases: c.otherNames(column)}
	switch at := slices.Index(column.in, nil); {
	case at >= 0:
		return c.files[at].noColumn(column.name)
	case column.name == s.Label, column.all.kept, k >= 0 && s.Columns[k].Kind == schemas.Time:
		return fmt.Errorf("column %s cannot be an entity, because it is the label, the time column or "+
			"named in --keep", column.name)
	case k < 0:
		s.Columns = slices.Insert(s.Columns, 0, entity)
	case !s.Columns[k].Owner:
		entity.Key, entity.Group = s.Columns[k].Key, s.Columns[k].Group
		s.Columns[k] = entity
	}
	return nil
}

// checkSchema returns an error unless the schema is valid and all files can be imported with it.
func (c *collection) checkSchema(s *schemas.Schema) error {
	err := s.Validate()
	for _, e := range c.files {
		if err == nil {
			_, err = c.check(e, s)
		}
	}
	return err
}

// setSeriesKey makes the named columns the key if they are unique.
func (c *collection) setSeriesKey(d *Draft, names []string) {
	var key []*sharedColumn
	for _, name := range names {
		key = append(key, c.column(name))
	}
	if s, ignored := c.keyed(d, key); c.identifies(key) && c.checkSchema(s) == nil {
		d.Schema, d.Ignored = s, ignored
	}
}

// rankNumbers returns the numeric inputs, except for counters and parts of dates. Those whose
// deciles explain most of the label come first.
func (c *collection) rankNumbers(s *schemas.Schema) (names []string) {
	target, explained := newTarget(c.column(s.Label).all), map[string]float64{}
	for _, column := range s.Columns {
		if column.Kind != schemas.Numeric || column.Name == s.Label || column.Since != "" {
			continue
		}
		p := c.column(column.Name).all
		if !p.falls || p.header.Cycle || p.header.ID || p.header.Code {
			continue
		}
		numbers := p.sampled(schemas.Numeric)
		sorted, deciles := sortedNumbers(numbers), make([]int, len(numbers))
		for i, x := range numbers {
			rank, _ := slices.BinarySearch(sorted, x)
			deciles[i] = min(10, len(numbers)) * rank / len(numbers)
		}
		names, explained[p.name] = append(names, p.name), target.explained(deciles, 10)
	}
	slices.SortStableFunc(names,
		func(a, b string) int { return cmp.Compare(explained[b], explained[a]) })
	return names
}

// excludeFromHistory stops the history features from reading a column.
func (d *Draft) excludeFromHistory(name string) {
	h := d.Schema.History
	if h == nil {
		return
	}
	d.numbers = slices.DeleteFunc(d.numbers, func(other string) bool { return other == name })
	h.Number = cmp.Or(d.numbers...)
	h.Plans = slices.DeleteFunc(h.Plans, func(other string) bool { return other == name })
	h.By = slices.DeleteFunc(h.By, func(entity string) bool {
		return entity == name || slices.Contains(schemas.EntityColumns(d.Schema, entity), name)
	})
	if len(h.By) == 0 {
		d.Schema.History = nil
	}
}
