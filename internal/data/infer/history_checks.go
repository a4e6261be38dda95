package infer

import (
	"fmt"
	"slices"
	"strings"

	"choir.example/internal/data/schemas"
	"choir.example/internal/usererr"
)

// maxAbsent is the share of steps that complete series may lack. It exceeds a day a week.
const maxAbsent = .15

// checkHorizon returns an error if most rows are too early to have a history.
func checkHorizon(h *schemas.History, sortedTimes []float64) error {
	horizon, step := schemas.HorizonAndStep(h)
	steps := int((sortedTimes[len(sortedTimes)-1]-sortedTimes[0])/step.Seconds()+.5) + 1
	if int(horizon/step) <= steps/2 {
		return nil
	}
	return usererr.Usage(fmt.Sprintf("--horizon is %d steps of %s, but the rows span only %d",
		horizon/step, h.Step, steps),
		fmt.Sprintf("export a longer period, or pass at most --horizon %d", steps/2))
}

// checkAbsentSteps returns an error if the export may omit the steps whose label is 0. Without
// totals, those would count as unknown, and the forecasts would be far too high.
func (f *forecast) checkAbsentSteps(s *schemas.Schema) error {
	p := f.column(s.Label).all
	if f.set.Absent <= maxAbsent || p.hasZero || p.low < 0 || p.isFarFromZero() || f.files[0].how.AsIs ||
		f.areRegularOrders(s, s.History.By) {
		return nil
	}
	zeros := "export a row with 0 for each such step"
	if f.whyNoTotals(s, s.History.By, sortedNumbers(f.times)[0]) == "" {
		zeros = "pass --step " + s.History.Step
	}
	return usererr.WithHint(fmt.Errorf("the series have no row for %.0f %% of their steps, and %s is "+
		"never 0", 100*f.set.Absent, s.Label),
		"if an absent row means 0, "+zeros+"; if it means that the value is unknown, pass --as-is")
}

// isFarFromZero reports whether no number comes near 0, as with prices.
func (p *profile) isFarFromZero() bool { return p.low > max(p.high/5, 3) }

// withSeries returns the entities, and before them the given one if they lack it. Without totals,
// trees forecast relative to the first entity's level, so that must be the series.
func (c *collection) withSeries(by []string, entity string) []string {
	want := c.entityColumns(entity)
	isSeries := func(other string) bool {
		own := slices.DeleteFunc(c.entityColumns(other), func(one *sharedColumn) bool {
			return one == c.column(c.options.NodesBy) && !slices.Contains(want, one)
		})
		return len(own) == len(want) &&
			!slices.ContainsFunc(want, func(one *sharedColumn) bool { return !slices.Contains(own, one) })
	}
	if slices.ContainsFunc(by, isSeries) {
		return by
	}
	return append([]string{entity}, by...)
}

// putSeriesFirst moves the entity that identifies a series to the front, because trees forecast
// relative to the first entity's level. It notes if totals are coarser than that entity.
func (c *collection) putSeriesFirst(d *Draft, entity string) {
	want, by := schemas.EntityColumns(d.Schema, entity), d.Schema.History.By
	slices.Sort(want)
	at := slices.IndexFunc(by, func(other string) bool {
		names := slices.DeleteFunc(schemas.EntityColumns(d.Schema, other), func(name string) bool {
			return SameName(name, c.options.NodesBy) && !slices.Contains(want, name)
		})
		slices.Sort(names)
		return slices.Equal(names, want)
	})
	if at >= 0 {
		d.Schema.History.By = slices.Concat(by[at:at+1], by[:at], by[at+1:])
		return
	}
	all := entity + "," + strings.Join(by[:min(len(by), schemas.MaxEntities-1)], ",")
	d.Remarks = append(d.Remarks, fmt.Sprintf("the rows are summed by %s; to forecast each %s, pass "+
		"--history %q", by[0], entity, all))
}
