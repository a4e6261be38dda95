package parse

import (
	"fmt"
	"slices"
	"time"

	"choir.example/internal/data/schemas"
	"choir.example/internal/data/timezone"
)

// FileZone returns the time zone of a file's time column. This is p.Zone if the user set that
// option, and otherwise the zone from the file's metadata (`noted`). It returns "" if neither gives
// a zone.
func (p Parser) FileZone(noted string) string {
	// Ignore UTC in the metadata, because many programs write it whatever the local time zone is.
	if timezone.IsUTC(noted) {
		noted = ""
	}
	if p.Zone != "" && !p.zoneFromDialect {
		noted = p.Zone
	}
	return KnownZone(noted)
}

// KnownZone returns name if it is a time zone that is valid in a schema, and "" otherwise.
func KnownZone(name string) string {
	if _, err := timezone.Load(name); err != nil {
		return ""
	}
	return name
}

// chooseZones selects two time zones: one for parsing the file's times, and one for computing
// features such as the hour and weekday. `noted` is the zone that the file's metadata gives for its
// time column, or "" if there is none.
func (f *timeParser) chooseZones(config Parser, s *schemas.Schema, noted string) {
	f.zones = schemas.Zones{Hours: s.Zone(), Written: KnownZone(config.Zone)}
	own := config.FileZone(noted)
	timed := slices.ContainsFunc(s.Columns,
		func(c schemas.Column) bool { return c.Kind == schemas.Time })
	if config.SetsZone && timed && own != "" && (f.zones.Hours == "" || !timezone.IsUTC(own)) {
		f.zones.Hours = own
	}
	f.noted = noted != "" && noted == f.zones.Hours
	if config.zoneFromDialect && f.zones.Hours != "" && config.Zone != f.zones.Hours {
		f.earlierZone = config.Zone
	}
	f.zone, _ = LoadZone(config.Zone) // an invalid zone is reported by Config.Check
	// Times without a zone are read in the schema's zone by default. No override is needed if the
	// configured zone is the same.
	if config.Zone == s.Zone() {
		f.zone = nil
	}
	f.parts = schemas.HasParts(s)
}

// IsMidnight reports whether t is midnight in UTC. Such a time may be a date without a time of day,
// so callers must not use it as evidence of a wrong time zone.
func IsMidnight(t time.Time) bool { return t.Unix()%(24*60*60) == 0 }

// zoneSample is the sampling interval of checkZone: only every 61st timestamp is checked.
const zoneSample = 61

// checkZone records a warning if the time zone settings look wrong for the given time. With a wrong
// zone, the hour-of-day feature would not be in local time.
func (f *timeParser) checkZone(text string) {
	if f.checked++; f.checked%zoneSample != 1 || f.zoneWarning != "" {
		return
	}
	t, named := Instant(text)
	_, offset := t.Zone()
	switch hours := f.zones.Hours; {
	case f.earlierZone != "" && schemas.Zoneless(text):
		f.zoneWarning = fmt.Sprintf("the file's times have no time zone, so they were read as %s (the "+
			"--zone of an earlier import), but the table's zone is %s; set --zone to the time zone of "+
			"this file", f.earlierZone, hours)
	case !f.parts:
	case hours == "":
		if named && offset == 0 && !IsMidnight(t) {
			f.zoneWarning = "the file's times are in UTC and no time zone is set, so hours and days are " +
				"computed in UTC; to use local time, set the time zone in the schema (for an existing table, " +
				"run choir data schema --zone)"
		}
	case !named && (f.zones.Written == "" || timezone.IsUTC(f.zones.Written)):
	case !named && f.zones.Written != hours:
		f.zoneWarning = zoneMismatch("in "+f.zones.Written, hours)
	case named && offset != 0 && !f.noted:
		zone, _ := timezone.Load(hours) // the zone has already been validated
		if _, there := t.In(zone).Zone(); there != offset {
			f.zoneWarning = zoneMismatch("at offset "+t.Format("-07:00"), hours)
		}
	}
}

func zoneMismatch(written, hours string) string {
	return fmt.Sprintf("the file's times are %s, but hours and days are computed in the schema's "+
		"time zone, %s; if the events happened in another zone, change the zone in the schema (for an "+
		"existing table, run choir data schema --zone)", written, hours)
}

// Instant parses an absolute time, which is either a Unix timestamp or a time with a UTC offset,
// and returns it in its own zone. ok is false for any other text.
func Instant(text string) (t time.Time, ok bool) {
	var x float64
	if schemas.ParseNumber(text, &x) == nil {
		t, unit := schemas.TimeOf(x)
		// If the number, read as a timestamp, is before 1980, assume that it is a counter instead.
		return t, unit.SinceEpoch() && t.Year() >= 1980
	}
	t, err := schemas.ReadTime(text, time.UTC)
	return t, err == nil && !schemas.Zoneless(text)
}
