package plot

import (
	"math"
	"time"
)

// xTicks returns the positions of the labels on the x axis, and a function that formats them.
func (c Chart) xTicks(low, high float64) (values []float64, label func(float64) string) {
	step := max(niceStep(high-low), 1)
	label = func(v float64) string { return tickLabel(v, step) }
	switch {
	case !c.Days:
	case c.Hours && high-low <= maxDaysWithHours:
		step = hourStep(high - low)
		label = dateLabel("2 Jan 15:04")
	case high-low > maxDaysWithDates && max(-low, high) < maxDay:
		return monthStarts(low, high), dateLabel("Jan 2006")
	default:
		label = dateLabel("2 Jan")
	}
	return ticks(math.Ceil(low/step)*step, high, step), label
}

// maxDaysWithHours is the longest axis that shows hours. A longer one has labels only at midnight.
const maxDaysWithHours = 4

// maxDaysWithDates is the longest axis that shows days. A longer one shows months and years.
const maxDaysWithDates = 150

// maxDay keeps dates within the range of package time.
const maxDay = 1e7

// monthStarts returns at most five evenly spaced first days of months within [low, high].
func monthStarts(low, high float64) (days []float64) {
	const maxSteps, daysPerMonth = 4.5, 30.4
	need := (high - low) / daysPerMonth / maxSteps
	months := 12 * int(math.Ceil(niceStep(5*need/12)))
	for _, m := range []int{6, 4, 3, 2} {
		if need <= float64(m) {
			months = m
		}
	}
	newYear := time.Date(dateOf(low).Year(), 1, 1, 0, 0, 0, 0, time.UTC)
	for t := newYear; ; t = t.AddDate(0, months, 0) {
		day := float64(t.Unix() / secondsPerDay)
		if day > high {
			return days
		}
		if day >= low {
			days = append(days, day)
		}
	}
}

// hourStep returns the spacing, in days, at which an axis has room for labels with hours.
func hourStep(days float64) float64 {
	const maxSteps = 4
	for _, hours := range []float64{1, 2, 3, 6, 12} {
		if 24*days <= maxSteps*hours {
			return hours / 24
		}
	}
	return 1
}

const secondsPerDay = 24 * 60 * 60

func dateOf(days float64) time.Time {
	return time.Unix(int64(math.Round(days*secondsPerDay)), 0).UTC()
}

func dateLabel(layout string) func(days float64) string {
	return func(days float64) string { return dateOf(days).Format(layout) }
}
