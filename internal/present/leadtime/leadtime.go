// Package leadtime formats the horizon and the step of a forecast for people. A schema writes a
// calendar month as 30d, but three months are not 90 days.
package leadtime

import (
	"time"

	"choir.example/internal/config/setting"
	"choir.example/internal/present/format"
)

// Text returns a span, such as 90d, in months if the step is a month. Otherwise it returns the span
// unchanged.
func Text(span, step string) string {
	const month = 30 * 24 * time.Hour
	length, _ := setting.ParseDuration(span) // an invalid text is 0, and stays unchanged
	stepLength, _ := setting.ParseDuration(step)
	if stepLength != month || length == 0 || length%month != 0 {
		return span
	}
	return format.Count(int(length/month), "month")
}
