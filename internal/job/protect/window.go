package protect

import (
	"fmt"
	"math"
	"time"

	"choir.example/fedavg"
	"choir.example/internal/job/mechanism"
	"choir.example/privacy/dp"
)

// Window returns the days whose rows a round on a day reads; all for a job without a window.
func Window(p fedavg.Privacy, day dp.Day) dp.Window {
	if p.Window == 0 {
		return dp.Window{}
	}
	return dp.Window{From: day + 1 - dp.Day(p.Window), To: day + 1}
}

// DayIndex returns the place of a time's day in a window, from 0, or -1 outside it.
type DayIndex func(time.Time) int

// DayIndexOf returns the places in a window, or nil if it has all days.
func DayIndexOf(w dp.Window) DayIndex {
	if w.All() {
		return nil
	}
	return func(t time.Time) int {
		if day := dp.DayOf(t); w.Holds(day) {
			return int(day - w.From)
		}
		return -1
	}
}

// NoisedCount noises the number of units in the window of a round.
func NoisedCount(p fedavg.Privacy, units int, round uint64, random RandSource) NoisedStats {
	count := []int64{int64(units)}
	random.source("count", round).AddGaussian(count, int64(math.Ceil(p.CountNoise)))
	return NoisedStats{Units: max(count[0], minUnits(p))}
}

// minUnits is the number of units of which a step samples one. In a job with a window it stands
// for all lower counts, so that a node takes part on days without rows, too.
func minUnits(p fedavg.Privacy) int64 { return int64(math.Ceil(1 / p.SampleRate)) }

// countNoise is the noise with which the counts of so many rounds together cost less than half of
// what the statistics cost.
func countNoise(p fedavg.Privacy, rounds int) float64 {
	noise := math.Ceil(1.5 * p.StatisticsNoise * math.Sqrt(float64(rounds)))
	return min(max(noise, mechanism.CountNoise), mechanism.MaxCountNoise)
}

// ExplainRecurrence explains how a job with a window spreads its epsilon over runs of so many
// rounds.
func ExplainRecurrence(p fedavg.Privacy, runs, rounds int) string {
	text := fmt.Sprintf("each round reads the rows that first reached their node in the last %d "+
		"days (UTC)", p.Window)
	if runs > 1 {
		_, round := dp.Prices(p)
		text += fmt.Sprintf(". A row is in at most %d runs of %d rounds with noise multiplier %v: "+
			"one run alone costs it epsilon %.2f, and all together at most %v", runs, rounds,
			p.NoiseMultiplier, round.Times(int64(rounds)).Epsilon(p.Delta), p.Epsilon)
	}
	if p.User != "" {
		text += fmt.Sprintf(". A %s who returns on another day spends that day's epsilon, too", p.User)
	}
	return text
}
