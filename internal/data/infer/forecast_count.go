package infer

import (
	"fmt"
	"slices"

	"choir.example/internal/data/dialects"
	"choir.example/internal/data/infer/coltype"
	"choir.example/internal/data/schemas"
	"choir.example/internal/usererr"
)

// countLines gives a forecast a label that is 1 in every line, if the caller has named no label and
// no column says how much was sold. It asks about a column that might.
func (c *collection) countLines() error {
	ch := c.choices
	if ch.Horizon == "" || c.options.Label != "" || !c.guessesYes || c.events ||
		slices.ContainsFunc(c.columns, c.mayBeForecast) {
		return nil
	}
	for _, one := range c.columns {
		if c.isAmount(one) && one.every((*profile).mayBeUnits) {
			return usererr.WithHint(fmt.Errorf("--horizon: column %s may hold the units that were sold",
				one.name), "pass "+dialects.FlagText("label", one.name)+" to sum it, or "+
				dialects.FlagText("ignore", one.name)+" to count the lines")
		}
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
	if !c.isAmount(one) {
		return false
	}
	if one.every(func(p *profile) bool { return p.isUnits() || p.header.Outcome }) {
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

// isAmount reports whether a column has amounts in some file, and no other use.
func (c *collection) isAmount(one *sharedColumn) bool {
	return slices.ContainsFunc(one.in, func(p *profile) bool { return p != nil && p.mayBeAmount() }) &&
		one != c.column(c.options.NodesBy) && !slices.Contains(c.entityColumns(c.choices.History...), one)
}

// mayBeAmount reports whether the column holds numbers other than ids, codes and times.
func (p *profile) mayBeAmount() bool {
	h := p.header
	isCode := h.ID || h.Reference || h.Person || h.Contact || h.Item || h.Code || h.Cycle
	return p.values > p.nullWords && p.fits(schemas.Numeric) && !p.isDates() && p.role == role{} &&
		(h.Outcome || !isCode)
}

// isUnits reports whether the name of an amount says that it is what was sold.
func (p *profile) isUnits() bool {
	return coltype.Quantity(p.name) || quantityColumn([]*profile{p}) != nil ||
		coltype.Demand(p.name) && p.whole && !p.hasUnits()
}

// mayBeUnits reports whether an amount may be a number of units, as opposed to money or a serial
// number.
func (p *profile) mayBeUnits() bool {
	const maxSmallestLine = 1000
	return p.whole && !p.hasUnits() && p.low <= maxSmallestLine && !p.longNumbers() &&
		!coltype.Price(p.name) && !coltype.PointOfSale(p.name)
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
	p.finish(0)
	p.sample = slices.Repeat([]string{"1"}, len(d.columns[0].sample))
	return nil
}
