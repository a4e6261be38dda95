package schemas

import (
	"slices"
	"strings"
	"time"

	"choir.example/internal/config/setting"
	"choir.example/internal/data/timezone"
)

// Zones holds the time zones for deriving the hour, weekday and month from a time. Each field is a
// valid zone or empty.
type Zones struct {
	// Hours is the zone in which the hour, weekday and month are derived. If it is empty, they are
	// taken from the time as written in the file.
	Hours string
	// Written is the time zone that is assumed for times that do not state their zone. If it is
	// empty, it defaults to the Hours field.
	Written string
}

// wallTime parses text and returns its wall-clock time, which is used to derive the hour, weekday
// and month. Numeric text is converted by the function TimeOf. Invalid text gives the zero time and
// no error, because the code that parses the time column reports it.
func (z Zones) wallTime(text string) time.Time {
	var x float64
	var t time.Time
	// The flag `local` means that the text has no time zone. The flag `day` means that it is a date
	// without a time of day.
	var local, day bool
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
	// No conversion is needed if the time is already in the target zone (z.Hours). A date without a
	// time of day is never converted.
	case z.Written == "", z.Written == z.Hours, day:
		return t
	default:
		t = sameClockIn(t, z.Written)
	}
	return t.In(zoneAround(z.Hours, t))
}

// sameClockIn returns the instant that has the same wall-clock time as t in the given zone.
func sameClockIn(t time.Time, zone string) time.Time {
	to := zoneAround(zone, t)
	if to == time.UTC {
		_, offset := t.Zone()
		return time.Unix(t.Unix()+int64(offset), int64(t.Nanosecond())).UTC()
	}
	year, month, day := t.Date()
	hour, minute, second := t.Clock()
	return time.Date(year, month, day, hour, minute, second, t.Nanosecond(), to)
}

// zoneAround loads an already validated zone for use with times near t. It returns UTC for an empty
// name.
func zoneAround(name string, t time.Time) *time.Location {
	if name != "" && name != "UTC" {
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
		return setting.Errorf("zone", " is %s; %w", Quoted(c.Zone), err)
	}
	return nil
}

// Zone returns the time zone of the time column. It returns "" if there is no time column or it has
// no zone.
func (s *Schema) Zone() string {
	if i := s.timeColumn(); i >= 0 {
		return s.Columns[i].Zone
	}
	return ""
}

// WithZone returns a copy of the schema whose time column has the given zone, which must be valid
// or empty. It returns s itself if s already has that zone or has no time column.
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
