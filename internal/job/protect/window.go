package protect

import (
	"fmt"
	"math"
	"time"

	"choir.example/fedavg"
	"choir.example/internal/job/mechanism"
	"choir.example/privacy/dp"
)

// Window returns the range of days whose rows a private job reads, for a round that runs on the
// given day. For a job without a window, the range covers all days.
func Window(p fedavg.Privacy, day dp.Day) dp.Window {
	if p.Window == 0 {
		return dp.Window{}
	}
	return dp.Window{From: day + 1 - dp.Day(p.Window), To: day + 1}
}

// DayIndex maps a time to the position of its day within a private job's window of recent days. The
// first day of the window is 0. It returns -1 if the day is outside the window.
type DayIndex func(time.Time) int

// DayIndexOf returns the DayIndex of a window, or nil if the window covers all days.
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

// NoisedCount adds differential privacy noise to the number of rows or users that a round reads. It
// is used in jobs with a window, where that number changes from day to day.
func NoisedCount(p fedavg.Privacy, units int, round uint64, random RandSource) NoisedStats {
	count := []int64{int64(units)}
	random.source("count", round).AddGaussian(count, int64(math.Ceil(p.CountNoise)))
	return NoisedStats{Units: max(count[0], minUnits(p))}
}

// minUnits returns 1/SampleRate, rounded up. With this many rows or users, a training step samples
// about one of them. In a job with a window, a node never reports a noised count below this
// minimum. The node can thus participate even on days when it has no recent rows.
func minUnits(p fedavg.Privacy) int64 { return int64(math.Ceil(1 / p.SampleRate)) }

// countNoise returns the noise level for the count of rows or users that a node sends in each
// round. The level is chosen so that the total privacy cost of these counts is less than half the
// cost of the job's column statistics.
func countNoise(p fedavg.Privacy, rounds int) float64 {
	noise := math.Ceil(1.5 * p.StatisticsNoise * math.Sqrt(float64(rounds)))
	return min(max(noise, mechanism.CountNoise), mechanism.MaxCountNoise)
}

// ExplainRecurrence describes how a private job that reads a window of recent days divides its
// epsilon among its runs. `rounds` is the number of rounds per run.
func ExplainRecurrence(p fedavg.Privacy, runs, rounds int) string {
	text := fmt.Sprintf("each round reads the rows that first reached their node in the last %d "+
		"days (UTC)", p.Window)
	if runs > 1 {
		_, round := dp.Prices(p)
		text += fmt.Sprintf(". A row is used in at most %d runs of %d rounds with noise multiplier %v: "+
			"a single run spends epsilon %.2f, and all runs together spend at most %v", runs, rounds,
			p.NoiseMultiplier, round.Times(int64(rounds)).Epsilon(p.Delta), p.Epsilon)
	}
	if p.User != "" {
		text += fmt.Sprintf(". If the same %s has rows on several days, each of those days has its own "+
			"epsilon, and these epsilons add up", p.User)
	}
	return text
}
