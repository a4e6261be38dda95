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
	case high-low > 400: // without the year, dates would repeat
		label = dateLabel("Jan 2006")
	default:
		label = dateLabel("2 Jan")
	}
	return ticks(math.Ceil(low/step)*step, high, step), label
}

// maxDaysWithHours is the longest axis that shows hours. A longer one has labels only at midnight.
const maxDaysWithHours = 4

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

func dateLabel(layout string) func(days float64) string {
	return func(days float64) string {
		return time.Unix(int64(math.Round(days*24*3600)), 0).UTC().Format(layout)
	}
}
