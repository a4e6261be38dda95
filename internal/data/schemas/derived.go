package schemas

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"time"
)

// A derived column converts its own cell: Column.OneOf and Column.Filled give a boolean, and
// Column.Duration and Column.Since give a number. The cell itself is not stored, so the cell that
// holds the outcome cannot also be an input. Only Since reads a second cell, the row's time.

// DurationUnit returns the length of a unit that Column.Duration accepts, or 0 for any other name.
func DurationUnit(name string) time.Duration {
	switch name {
	case "days":
		return 24 * time.Hour
	case "hours":
		return time.Hour
	case "minutes":
		return time.Minute
	case "seconds":
		return time.Second
	}
	return 0
}

// completeDerived sets the default kind and unit of a derived column.
func (c *Column) completeDerived() {
	if c.Since != "" {
		c.Duration = cmp.Or(c.Duration, "days")
	}
	switch {
	case c.OneOf != nil || c.Filled:
		c.Kind = cmp.Or(c.Kind, Boolean)
	case c.Duration != "":
		c.Kind = cmp.Or(c.Kind, Numeric)
	}
}

func (s *Schema) checkDerived() error {
	for i := range s.Columns {
		err := cmp.Or(s.checkDerivedColumn(&s.Columns[i]), s.checkPending(&s.Columns[i]),
			s.checkTimeOfDay(&s.Columns[i]))
		if err != nil {
			return columnError(i, fmt.Errorf("column %s: %w", s.Columns[i].Name, err))
		}
	}
	return nil
}

func (s *Schema) checkDerivedColumn(c *Column) error {
	unreadable := func(value string) bool { return !Readable(value) }
	switch timed := c.Duration != "" || c.Since != ""; {
	case c.OneOf != nil && c.Filled:
		return errors.New("set either oneOf or filled, not both")
	case c.OneOf != nil && (len(c.OneOf) == 0 || len(c.OneOf) > MaxCategories):
		return fmt.Errorf("oneOf has %d values; expected 1 to %d", len(c.OneOf), MaxCategories)
	case slices.ContainsFunc(c.OneOf, unreadable):
		return errors.New("a value of oneOf is empty, or has leading or trailing spaces")
	case timed && DurationUnit(c.Duration) == 0:
		return fmt.Errorf("duration is %q; expected days, hours, minutes or seconds", c.Duration)
	case c.Key && (timed || c.OneOf != nil || c.Filled):
		return errors.New("a derived column cannot be part of the key")
	case c.Since == "":
		return nil
	}
	if start := s.column(c.Since); start < 0 || s.Columns[start].Kind != Time {
		return fmt.Errorf("since is %q; expected the name of the time column", c.Since)
	}
	return nil
}

// Derivation describes the value of a derived column, such as "days since ordered_at". It returns
// "" for other columns.
func Derivation(c *Column) string {
	switch {
	case c.OneOf != nil:
		return "true if one of " + QuotedList(c.OneOf)
	case c.Filled:
		return "true if filled"
	case c.Since != "":
		return c.Duration + " since " + c.Since
	case c.Duration != "":
		return "a duration in " + c.Duration
	}
	return ""
}
