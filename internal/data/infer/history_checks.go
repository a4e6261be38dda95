package infer

import (
	"fmt"
	"slices"
	"strings"

	"choir.example/internal/data/schemas"
	"choir.example/internal/data/series"
	"choir.example/internal/usererr"
)

// maxAbsent is the share of steps that series may lack without a warning. It exceeds a day a week.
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

// warnOfAbsentZeros warns if the export seems to omit the steps whose label is 0.
func (c *collection) warnOfAbsentZeros(d *Draft, set *series.Set) {
	label := c.column(d.Schema.Label)
	if set.Absent > maxAbsent && !label.all.hasZero {
		d.Warnings = append(d.Warnings, fmt.Sprintf("forecasts may be far too high: the series have no "+
			"row for %.0f %% of their steps, and %s is never 0. If an absent row means 0, export a row "+
			"with 0 for each such step", 100*set.Absent, label.name))
	}
}

// putSeriesFirst moves the entity that identifies a series to the front, because trees forecast
// relative to the first entity's level. It warns if the caller left that entity out.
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
	if d.Schema.History.Totals {
		d.Remarks = append(d.Remarks, fmt.Sprintf("the rows are summed by %s; to forecast each %s, pass "+
			"--history %q", by[0], entity, all))
		return
	}
	d.Warnings = append(d.Warnings, fmt.Sprintf("trees forecast relative to the level of the first "+
		"entity, %s, but %s identifies a series; pass --history %q", by[0], entity, all))
}
