package parse

import (
	"cmp"
	"fmt"
	"strings"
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
	warnings []validate.Warning // at most one
}

func (a *abbreviations) observe(line int, text string, zones schemas.Zones) {
	name := schemas.ZoneAbbreviation(text)
	if name == "" || name == a.first || a.warnings != nil {
		return
	}
	w := validate.Warning{Kind: validate.Dates, Level: validate.Certain, Line: line}
	zone := cmp.Or(zones.Written, zones.Hours)
	switch {
	case a.first == "" && !mayAbbreviate(name, zone):
		w.Message = fmt.Sprintf("the times are in %s, but would be read in %s", name, zone)
		w.Hint = "set --zone to the time zone of this file"
	case a.first == "":
		a.first = name
		return
	case regionOf(name) == regionOf(a.first):
		return
	default:
		w.Message = fmt.Sprintf("the times are in both %s and %s", a.first, name)
		w.Hint = "abbreviations are ambiguous, so export the times in one zone, or with offsets " +
			"such as -05:00"
	}
	a.warnings = append(a.warnings, w)
}

// mayAbbreviate reports false if a zone is known by other abbreviations. UTC fits all, because
// drafts choose it for local times whose zone they do not know.
func mayAbbreviate(name, zone string) bool {
	location, err := timezone.Load(zone)
	if zone == "" || err != nil || timezone.IsUTC(zone) {
		return true
	}
	// Any recent year will do.
	for _, month := range []time.Month{time.January, time.July} {
		own, _ := time.Date(2025, month, 1, 0, 0, 0, 0, location).Zone()
		if !strings.HasSuffix(own, "T") || regionOf(own) == regionOf(name) {
			return true
		}
	}
	return false
}

// regionOf returns what the abbreviations of standard and summer time have in common, such as E for
// EST and EDT, or CE for CET and CEST.
func regionOf(name string) string { return strings.TrimRight(name, "SDT") }
