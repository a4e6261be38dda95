package livemetrics

import (
	"math"

	features "choir.example/internal/data/history"
	"choir.example/internal/data/predictionlog"
	"choir.example/internal/data/schemas"
	"choir.example/internal/data/totals"
)

// joinTotals gives each logged forecast the total of its series and step, which may be 0.
func (j *joinedLog) joinTotals() error {
	for _, of := range j.periods {
		recipe := totals.NewRecipe(j.schemaOf(of))
		if recipe == nil {
			continue
		}
		err := j.each(of, func(_ *predictionlog.Header, e *predictionlog.Entry) {
			total, step := recipe.Outcome(j.totals, e.Inputs)
			if o := j.outcomeOf(e.Key); o != nil && !math.IsNaN(total) {
				o.arrived = max(j.totals.Arrived(step), o.predicted)
				o.firstArrived, o.label = o.arrived, total
				o.group, o.cluster = int32(e.Key), int32(j.totals.Day(step))
			}
		})
		if err != nil {
			return err
		}
	}
	j.cover(j.totals.Range())
	return nil
}

// sumsAlike reports whether a release's predictions are for the rows that j.table has.
func (j *joinedLog) sumsAlike(release *schemas.Schema) bool {
	if j.totals == nil || release.Problem() != schemas.Totals {
		return j.totals == nil && release.Problem() != schemas.Totals
	}
	return j.totals.HasSeriesOf(release.History)
}

// naiveOf returns the source of a release's baselines. Those of totals are computed again, because
// logged ones would show the quantities of erased lines.
func (j *joinedLog) naiveOf(release *schemas.Schema) func(*predictionlog.Entry) features.Naive {
	recipe := totals.NewRecipe(release)
	return func(e *predictionlog.Entry) features.Naive {
		if recipe == nil {
			return features.NaiveFrom(e.Naive)
		}
		return recipe.Naive(j.totals, e.Inputs)
	}
}
