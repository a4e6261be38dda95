package parse

import (
	"fmt"
	"slices"
	"time"

	"choir.example/internal/data/schemas"
	"choir.example/internal/data/timezone"
)

// FileZone returns the zone that a file would give its time column: the setting's, or else the
// one that the file has noted. It is empty if there is none.
func (p Parser) FileZone(noted string) string {
	if timezone.IsUTC(noted) { // many programs write it wherever they run
		noted = ""
	}
	if p.Zone != "" && !p.zoneFromDialect {
		noted = p.Zone
	}
	return KnownZone(noted)
}

// KnownZone returns a name that a schema may have, and is empty for any other.
func KnownZone(name string) string {
	if _, err := timezone.Load(name); err != nil {
		return ""
	}
	return name
}

// chooseZones chooses the zones of a file whose time column has noted one, or none.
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
	f.zone, _ = LoadZone(config.Zone) // Check reports the error
	if config.Zone == s.Zone() {      // the column reads them so
		f.zone = nil
	}
	f.parts = schemas.HasParts(s)
}

// IsMidnight reports whether a time may be only a day in UTC, which has no hour to be wrong about.
func IsMidnight(t time.Time) bool { return t.Unix()%(24*60*60) == 0 }

// zoneSample is the distance between the times that checkZone looks at.
const zoneSample = 61

// checkZone notes a time whose hour is probably not the one at which it happened locally.
func (f *timeParser) checkZone(text string) {
	if f.checked++; f.checked%zoneSample != 1 || f.zoneWarning != "" {
		return
	}
	t, named := Instant(text)
	_, offset := t.Zone()
	switch hours := f.zones.Hours; {
	case f.earlierZone != "" && schemas.Zoneless(text):
		f.zoneWarning = fmt.Sprintf("its times name no zone, and are read in %s, as an earlier "+
			"--zone said, but the table's zone is %s; give --zone with the one that this "+
			"file is in", f.earlierZone, hours)
	case !f.parts:
	case hours == "":
		if named && offset == 0 && !IsMidnight(t) {
			f.zoneWarning = "its times are in UTC, and so are their hours and days, because no " +
				"zone is known; name the local one in the schema, or for a table with choir data " +
				"schema --zone"
		}
	case !named && (f.zones.Written == "" || timezone.IsUTC(f.zones.Written)):
	case !named && f.zones.Written != hours:
		f.zoneWarning = zoneMismatch("in "+f.zones.Written, hours)
	case named && offset != 0 && !f.noted:
		zone, _ := timezone.Load(hours) // it was checked
		if _, there := t.In(zone).Zone(); there != offset {
			f.zoneWarning = zoneMismatch("at "+t.Format("-07:00"), hours)
		}
	}
}

func zoneMismatch(written, hours string) string {
	return fmt.Sprintf("its times are written %s, but hours and days are taken in the schema's zone, "+
		"%s; if they happened elsewhere, set that zone in the schema, or for a table with "+
		"choir data schema --zone", written, hours)
}

// Instant returns a time that is one instant wherever it is read, in the zone that it names.
func Instant(text string) (t time.Time, ok bool) {
	var x float64
	if schemas.ParseNumber(text, &x) == nil {
		t, unit := schemas.TimeOf(x)
		return t, unit.SinceEpoch() && t.Year() >= 1980 // smaller numbers are counters
	}
	t, err := schemas.ReadTime(text, time.UTC)
	return t, err == nil && !schemas.Zoneless(text)
}
