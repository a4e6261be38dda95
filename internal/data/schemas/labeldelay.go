package schemas

import (
	"slices"
	"time"

	"choir.example/internal/config/setting"
)

// LabelDelay returns Schema.LabelDelay of a valid schema as a duration, or 0 if it is not set.
func LabelDelay(s *Schema) time.Duration {
	if s.LabelDelay == "" {
		return 0
	}
	delay, _ := setting.ParseDuration(s.LabelDelay)
	return delay
}

func (s *Schema) checkLabelDelay() error {
	switch {
	case s.LabelDelay == "":
	case LabelDelay(s) <= 0:
		return setting.Errorf("labelDelay", " is %q; expected a positive duration such as 30d or 12h",
			s.LabelDelay)
	case !slices.ContainsFunc(s.Columns, func(c Column) bool { return c.Kind == Time }):
		return setting.Errorf("labelDelay", " requires a time column, from which the delay is counted")
	}
	return nil
}
