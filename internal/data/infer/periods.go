package infer

import (
	"regexp"
	"slices"

	"choir.example/internal/data/schemas"
)

// otherPeriodNames matches the names of months that do not say when a row happened.
var otherPeriodNames = regexp.MustCompile(`(?i)cohort|vintage|expir|valid|season|fiscal|有效|到期`)

// choosePeriods lets one column of months or weeks hold times. Such values may also be codes, so
// either the caller names the column, or it forms time series in files without another date.
func (c *collection) choosePeriods() error {
	dated := c.choices.Time != "" || slices.ContainsFunc(c.files,
		func(e *nodeFile) bool { return slices.ContainsFunc(e.columns, (*profile).isDates) })
	label := c.column(c.options.Label)
	for _, one := range c.columns {
		if slices.Contains(one.in, nil) || !one.every((*profile).holdsPeriods) {
			continue
		}
		p := one.in[0]
		unfit := dated || one == label || one == c.column(c.options.NodesBy) || p.role != role{} ||
			otherPeriodNames.MatchString(p.name) || backgroundNames.MatchString(p.name)
		if p.isTime || !unfit && c.seriesOver(one, label, c.instants(one)) != nil {
			for _, p := range one.in {
				p.periods, p.candidate(schemas.Time).rejected = true, p.periodValues == 0
			}
			break
		}
	}
	return nil
}

// holdsPeriods reports whether all values are months or weeks, or numbers such as 20261225 under a
// name such as "week".
func (p *profile) holdsPeriods() bool {
	return p.periodValues == p.values-p.nullWords || p.header.Cycle && p.numbersAreTimes()
}
