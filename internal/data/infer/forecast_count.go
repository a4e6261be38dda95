package infer

import (
	"slices"

	"choir.example/internal/data/infer/coltype"
	"choir.example/internal/data/schemas"
)

// countLines gives a forecast a label that is 1 in every line, if the caller has named no label and
// no column says how much was sold.
func (c *collection) countLines() error {
	ch := c.choices
	if ch.Horizon == "" || c.options.Label != "" || !c.guessesYes || c.events ||
		slices.ContainsFunc(c.columns, c.mayBeForecast) {
		return nil
	}
	name := "count"
	for c.column(name) != nil {
		name += "_"
	}
	c.options.Label = name
	for _, e := range c.files {
		e.options.Label = name
		if err := e.addCount(name); err != nil {
			return err
		}
	}
	c.match()
	return nil
}

// mayBeForecast reports whether a column holds the units of lines, or the values of time series.
func (c *collection) mayBeForecast(one *sharedColumn) bool {
	isAmount := func(p *profile) bool { return p != nil && p.mayBeAmount() }
	if !slices.ContainsFunc(one.in, isAmount) || one == c.column(c.options.NodesBy) ||
		slices.Contains(c.entityColumns(c.choices.History...), one) {
		return false
	}
	if one.every((*profile).mayBeUnits) {
		return true
	}
	return slices.ContainsFunc(c.columns, func(when *sharedColumn) bool {
		if slices.Contains(when.in, nil) || !when.every((*profile).isDates) {
			return false
		}
		f := forecast{collection: c, set: c.seriesOver(when, one, c.instants(when))}
		return f.set != nil && !f.isAccidental()
	})
}

// mayBeAmount reports whether the column holds numbers other than ids, codes and times.
func (p *profile) mayBeAmount() bool {
	h := p.header
	isCode := h.ID || h.Reference || h.Person || h.Contact || h.Item || h.Code || h.Cycle
	return p.values > p.nullWords && p.fits(schemas.Numeric) && !p.isDates() && p.role == role{} &&
		(h.Outcome || !isCode)
}

// mayBeUnits reports whether an amount may be a number of units, as opposed to money.
func (p *profile) mayBeUnits() bool {
	return coltype.Quantity(p.name) || p.header.Outcome ||
		p.whole && !p.hasUnits() && !coltype.Price(p.name) && !p.longNumbers()
}

// addCount adds the profile of a column that is 1 in all rows that have been read.
func (d *drafter) addCount(name string) error {
	p := d.add(name, len(d.columns)+1)
	p.counted = true
	d.sampler.slot = -1
	row := 0
	p.row = &row
	for ; row < d.rows; row++ {
		p.recorded.full = row >= d.logged
		p.observe("1")
	}
	p.sample = slices.Repeat([]string{"1"}, len(d.columns[0].sample))
	return nil
}
