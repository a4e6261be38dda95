package schemas

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"choir.example/internal/data/timezone"
)

// MayAbbreviate reports false if a zone is known by other abbreviations. UTC fits all, because it
// keeps local times as they are written.
func MayAbbreviate(name, zone string) bool {
	location, err := timezone.Load(zone)
	if zone == "" || err != nil || timezone.IsUTC(zone) {
		return true
	}
	return slices.ContainsFunc(AbbreviationsOf(location), func(own string) bool {
		return !strings.HasSuffix(own, "T") || ZoneRegion(own) == ZoneRegion(name)
	})
}

// AbbreviationsOf returns a zone's abbreviations in January and July of a recent year.
func AbbreviationsOf(zone *time.Location) []string {
	january, _ := time.Date(2025, time.January, 1, 0, 0, 0, 0, zone).Zone()
	july, _ := time.Date(2025, time.July, 1, 0, 0, 0, 0, zone).Zone()
	return []string{january, july}
}

// ZoneRegion returns what the abbreviations of standard and summer time have in common, such as E
// for EST and EDT, or CE for CET and CEST.
func ZoneRegion(name string) string { return strings.TrimRight(name, "SDT") }

// checkAbbreviation rejects a request's valid time if it names another zone than the column's.
func (c *Column) checkAbbreviation(text string) error {
	name := ZoneAbbreviation(text)
	if name == "" || MayAbbreviate(name, c.Zone) {
		return nil
	}
	return fmt.Errorf("the time is in %s, but would be read in %s; write it with an offset, as in "+
		"2026-03-14T10:00:00+01:00", name, c.Zone)
}
