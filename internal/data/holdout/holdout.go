// Package holdout divides a table by time for a backtest: a model trains on the earlier rows, and is
// evaluated on the later ones. choir try and the nodes share these rules.
package holdout

import (
	"math"
	"time"

	"choir.example/internal/data/schemas"
	"choir.example/internal/data/series"
)

// Every sets the share of the rows that is held out, which is about 1/Every.
const Every = 5

// IsDated reports whether a schema's rows have dates. The first time column orders the rows.
func IsDated(s *schemas.Schema) bool {
	for _, c := range s.Columns {
		if c.Kind == schemas.Time {
			return !c.Counter
		}
	}
	return false
}

// Cutoff returns the time at which the held-out rows start, given the sorted times of all
// rows. About 1/Every of the times are at or after this cutoff. The cutoff never separates
// equal times, and keeps whole days together if possible. The result is NaN if there is no suitable
// cutoff.
func Cutoff(times []float64, zone *time.Location) float64 {
	cut, share := nearestCutoff(times, func(t float64) float64 { return series.StartOfDay(t, zone) })
	if share >= .1 && share <= .3 {
		return cut
	}
	cut, share = nearestCutoff(times, func(t float64) float64 { return t })
	if share >= .05 && share <= .6 {
		return cut
	}
	return math.NaN()
}

// nearestCutoff chooses the time at which the held-out rows start. The cutoff is always the start
// of a period, such as a day; `start` maps a time to the start of its period. nearestCutoff also
// returns the fraction of rows held out, which is as close as possible to 1/Every.
func nearestCutoff(times []float64, start func(float64) float64) (cut, share float64) {
	for i := 1; i < len(times); i++ {
		from, newer := start(times[i]), float64(len(times)-i)/float64(len(times))
		closer := math.Abs(newer-1./Every) < math.Abs(share-1./Every)
		if from > times[i-1] && (share == 0 || closer) {
			cut, share = from, newer
		}
	}
	return cut, share
}

// LabelAge returns how many seconds older than a predicted row another row must be for its label to
// be known. Like the history features, it allows for days and months that differ in length.
func LabelAge(s *schemas.Schema, horizon, step time.Duration) float64 {
	return (horizon - step/12 + schemas.LabelDelay(s)).Seconds()
}

// IsGapTooWide reports whether too few of the earlier rows remain without those in the gap, whose
// labels are unknown when the later rows are predicted.
func IsGapTooWide(gapRows, earlierRows int) bool { return 4*gapRows > 3*earlierRows }
