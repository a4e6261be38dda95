package schemas

import (
	"fmt"
	"math"
	"slices"
	"strconv"
	"time"
)

// Time components that can be derived as columns. These are the values of Column.Part.
const (
	PartHour    = "hour"
	PartWeekday = "weekday"
	PartMonth   = "month"
)

func PartCategories(part string) []string {
	numbers := func(from, to int) (all []string) {
		for i := from; i <= to; i++ {
			all = append(all, strconv.Itoa(i))
		}
		return all
	}
	switch part {
	case PartHour:
		return numbers(0, 23)
	case PartWeekday:
		return []string{"monday", "tuesday", "wednesday", "thursday", "friday", "saturday", "sunday"}
	case PartMonth:
		return numbers(1, 12)
	}
	return nil
}

func (s *Schema) checkPart(c *Column) error {
	if of := s.column(c.Of); of < 0 || s.Columns[of].Kind != Time {
		return fmt.Errorf("of is %q; expected the name of the time column", c.Of)
	}
	if want := PartCategories(c.Part); !slices.Equal(c.Categories, want) {
		return fmt.Errorf("a column with part: %s must have the categories %s to %s, in order",
			c.Part, want[0], want[len(want)-1])
	}
	return nil
}

// partOf returns the category index of the column's time component (hour, weekday or month) at t.
func (c *Column) partOf(t time.Time) float64 {
	switch c.Part {
	case PartHour:
		return float64(t.Hour())
	case PartWeekday:
		return float64((t.Weekday() + 6) % 7)
	}
	return float64(t.Month() - 1)
}

// setParts parses a time and writes the columns derived from it (hour, weekday, month) to the row.
func (s *Schema) setParts(row Row, places []int, text string, zones Zones) error {
	var t time.Time
	var clockOnly bool
	for i := range s.Columns {
		c := &s.Columns[i]
		if c.Part == "" {
			continue
		}
		if t.IsZero() {
			t = zones.wallTime(text)
			clockOnly = ClockOnly(text)
		}
		if c.Part != PartHour && clockOnly {
			return fmt.Errorf("column %s: %s has no date, so the %s cannot be derived",
				c.Of, Quoted(text), c.Part)
		}
		if !t.IsZero() {
			row[places[i]] = c.partOf(t)
		} else if _, err := c.missing(); err != nil {
			return fmt.Errorf("column %s: %w", c.Name, err)
		} else {
			row[places[i]] = math.NaN()
		}
	}
	return nil
}

// PartAt returns the value that a column with Column.Part has at a time.
func PartAt(c *Column, t time.Time) float64 { return c.partOf(t) }
