package parse

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"choir.example/internal/data/schemas"
	"choir.example/internal/data/timezone"
	"choir.example/internal/data/validate"
)

// abbreviations checks the zone abbreviations of a file's times, such as EST. They determine no
// offset, so such times are read as local times. That is right only if they all name one zone, and
// it is the one in which they are read.
type abbreviations struct {
	first    string
	location *time.Location     // of the zone in which times are read; nil until it is needed
	warnings []validate.Warning // at most one
}

// observe checks a time. If needsZone is true, it must not be read as UTC for lack of a zone.
func (a *abbreviations) observe(line int, text string, zones schemas.Zones, needsZone bool) {
	name := schemas.ZoneAbbreviation(text)
	if name == "" || name == a.first || a.warnings != nil {
		return
	}
	w := validate.Warning{Kind: validate.Zone, Level: validate.Certain, Line: line}
	zone := cmp.Or(zones.Written, zones.Hours)
	switch {
	case needsZone && isUnknownZone(zone):
		w.Message = fmt.Sprintf("the times are in %s, and such abbreviations are ambiguous", name)
		w.Hint = "set --zone to the time zone of these times" + exampleZone(name) + "; if the table " +
			"already holds such times without a zone, --zone UTC keeps them as written"
	case a.first == "" && !schemas.MayAbbreviate(name, zone):
		w.Message = fmt.Sprintf("the times are in %s, but would be read in %s", name, zone)
		w.Hint = "set --zone to the time zone of these times" + exampleZone(name)
	case a.first == "":
		a.first = name
		return
	case schemas.ZoneRegion(name) == schemas.ZoneRegion(a.first) && isOffset(zone):
		w.Message = fmt.Sprintf("the times are in both %s and %s, but would all be read at %s",
			a.first, name, zone)
		w.Hint = "set --zone to a zone with summer time" + exampleZone(name)
	case schemas.ZoneRegion(name) == schemas.ZoneRegion(a.first):
		return
	default:
		w.Kind = validate.Dates // no zone fits both
		w.Message = fmt.Sprintf("the times are in both %s and %s", a.first, name)
		w.Hint = "abbreviations are ambiguous, so export the times in one zone, or with offsets " +
			"such as -05:00"
	}
	a.warnings = append(a.warnings, w)
}

func isOffset(zone string) bool { return !isUnknownZone(zone) && (zone[0] == '+' || zone[0] == '-') }

// inRepeatedHour reads a time in the hour that occurs twice when summer time ends, if the time's
// abbreviation says that it is not the one that ReadTime would choose.
func (a *abbreviations) inRepeatedHour(text string, zones schemas.Zones) (_ time.Time, ok bool) {
	name := schemas.ZoneAbbreviation(text)
	if name == "" {
		return time.Time{}, false
	}
	if a.location == nil {
		a.location, _ = LoadZone(cmp.Or(zones.Written, zones.Hours, "UTC")) // the zones are valid
	}
	t, err := schemas.ReadTime(text, a.location)
	if own, _ := t.Zone(); err != nil || own == name {
		return time.Time{}, false
	}
	for _, other := range [...]time.Time{t.Add(-time.Hour), t.Add(time.Hour)} {
		if own, _ := other.Zone(); own == name && other.Hour() == t.Hour() {
			return other, true
		}
	}
	return time.Time{}, false
}

// exampleZones use the most common abbreviations.
var exampleZones = []string{"America/New_York", "America/Chicago", "America/Denver",
	"America/Los_Angeles", "Europe/London", "Europe/Berlin", "Europe/Athens", "Asia/Kolkata",
	"Asia/Tokyo", "Australia/Sydney"}

// exampleZone returns a clause that names a zone with the given abbreviation, or "" if it knows none.
func exampleZone(name string) string {
	for _, zone := range exampleZones {
		location, err := timezone.Load(zone)
		if err == nil && slices.Contains(schemas.AbbreviationsOf(location), name) {
			return ", such as " + zone
		}
	}
	return ""
}
