package review

import (
	"maps"
	"slices"

	"choir.example/internal/eval"
)

// CountPeriods adapts a model's losses by age band to a table that is split by period, so that one
// unusual day does not look like concept drift. `oldestBand` holds the oldest band of each period.
//
// Every band's variance then counts periods. The two newest periods also form one band, whose
// variance includes their difference: a change is significant only once it has lasted for both.
func CountPeriods(ages *[Bands]eval.Sample, losses eval.ByPeriod, oldestBand map[int]int) {
	excess, periods := losses.ExcessVariance(), slices.Sorted(maps.Keys(losses))
	for band := range ages {
		ages[band].Squares += excess * float64(ages[band].Count)
	}
	if len(periods) < 2 {
		return
	}
	last, previous := periods[len(periods)-1], periods[len(periods)-2]
	merged := &ages[oldestBand[previous]]
	for band := range oldestBand[previous] {
		*merged, ages[band] = merged.Plus(ages[band]), eval.Sample{}
	}
	mean := func(period int) float64 { return losses[period].Sum / float64(losses[period].Count) }
	spread := float64(merged.Count) * (mean(last) - mean(previous)) / 2
	merged.Squares += spread * spread
}
