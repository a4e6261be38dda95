package datasets

import (
	"errors"
	"math"
	"slices"

	"choir.example/internal/data/holdout"
	"choir.example/internal/data/schemas"
	"choir.example/internal/data/series"
	"choir.example/internal/usererr"
)

var errShortPeriod = usererr.WithHint(errors.New("a model with history features is tested on the "+
	"newest rows, but the rows cover too short a period to hold those out after the horizon and "+
	"the label delay"), "export a longer period, or supply a test file with later rows")

// splitNewest holds out the newest rows as a backtest does. A label is an input of later rows, so
// training on those would reveal it. Rows without a time have no history, and count as earlier. If
// nothing can be held out, all rows are earlier.
func splitNewest(s *schemas.Schema, rows []schemas.Row) (earlier, newest []schemas.Row) {
	timeOf := RowTime(s)
	times := make([]float64, len(rows))
	for i, row := range rows {
		times[i] = timeOf(row)
		if !math.IsNaN(times[i]) {
			times[i] = float64(schemas.StoredTime(times[i]).Unix())
		}
	}
	dated := slices.DeleteFunc(slices.Clone(times), math.IsNaN)
	slices.Sort(dated)
	cutoff := holdout.Cutoff(dated, series.Zone(s.Zone()))
	// As on a node, totals need no gap.
	lastKnown := cutoff
	if !s.History.Totals {
		horizon, step := schemas.HorizonAndStep(s.History)
		lastKnown -= holdout.LabelAge(s, horizon, step)
	}
	gap := 0
	for i, row := range rows {
		switch {
		case times[i] >= cutoff:
			newest = append(newest, row)
		case times[i] > lastKnown:
			gap++
		default:
			earlier = append(earlier, row)
		}
	}
	if holdout.IsGapTooWide(gap, gap+len(earlier)) {
		return rows, nil
	}
	return earlier, newest
}
