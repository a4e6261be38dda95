package schemas

import (
	"slices"
	"strings"
	"time"

	"choir.example/internal/config/setting"
	"choir.example/internal/data/timezone"
)

// Zones say where a time is. Both are valid zones, or empty.
type Zones struct {
	// in which hour, weekday and month are taken; empty to take them as they are written
	Hours string
	// of times that name none; empty for Hours
	Written string
}

// wallTime returns a time whose clock and calendar give the parts. It is zero for an invalid text,
// which the time column itself reports. For numbers see TimeOf.
func (z Zones) wallTime(text string) time.Time {
	var x float64
	var t time.Time
	var local, day bool // it names no zone; it has no time of day
	if isNumber(text, &x) {
		var unit TimeUnit
		t, unit = TimeOf(x)
		local, day = unit.layout != "", len(unit.layout) == len("20060102")
	} else {
		t, _ = ReadTime(strings.TrimSpace(text), sentinelZone)
		local, day = t.Location() == sentinelZone, t.Hour() == 0 && !strings.Contains(text, ":")
	}
	switch {
	case z.Hours == "", t.IsZero():
		return t
	case !local:
	case z.Written == "", z.Written == z.Hours, day: // a day is the same day everywhere
		return t
	default:
		t = sameClockIn(t, z.Written)
	}
	return t.In(zoneAround(z.Hours, t))
}

// sameClockIn returns the instant at which the clocks of a zone show what t shows.
func sameClockIn(t time.Time, zone string) time.Time {
	year, month, day := t.Date()
	hour, minute, second := t.Clock()
	return time.Date(year, month, day, hour, minute, second, t.Nanosecond(), zoneAround(zone, t))
}

// zoneAround returns a zone that was checked before, or UTC for an empty name.
func zoneAround(name string, t time.Time) *time.Location {
	if name != "" {
		if zone, err := timezone.Around(name, t); err == nil {
			return zone
		}
	}
	return time.UTC
}

func (c *Column) checkZone() error {
	if c.Zone == "" {
		return nil
	}
	if _, err := timezone.Around(c.Zone, time.Unix(0, 0)); err != nil {
		return setting.Errorf("zone", " is %s, %w", Quoted(c.Zone), err)
	}
	return nil
}

// Zone returns the zone of the time column. It is empty if there is none.
func (s *Schema) Zone() string {
	if i := s.timeColumn(); i >= 0 {
		return s.Columns[i].Zone
	}
	return ""
}

// WithZone returns the schema with another zone, which is valid or empty. It returns s itself if s
// has that zone, or no time column.
func (s *Schema) WithZone(zone string) *Schema {
	i := s.timeColumn()
	if i < 0 || s.Columns[i].Zone == zone {
		return s
	}
	out := *s
	out.Columns = slices.Clone(s.Columns)
	out.Columns[i].Zone = zone
	return &out
}

// timeColumn returns the index of the time column, or -1.
func (s *Schema) timeColumn() int {
	for i := range s.Columns {
		if s.Columns[i].Kind == Time {
			return i
		}
	}
	return -1
}
