package parse

import (
	"cmp"
	"strings"
	"time"

	"choir.example/internal/data/schemas"
	"choir.example/internal/data/timezone"
	"choir.example/internal/data/validate"
)

// clocks records whether a file's times are local times in an unknown zone, or true instants.
type clocks struct {
	found              validate.Clocks
	hasDates, hasTimes bool // without and with a time of day
	zoneless           bool // some time or date has no offset
	// shapes has a bit for each length of a time and kind of last character. One time of each shape
	// is parsed, because a second parse of every time would slow imports down.
	shapes [2]uint64
}

// observeClock records the trimmed text of a time, which may be empty.
func (f *fieldParser) observeClock(text string) {
	c := &f.times.clocks
	if text == "" {
		if f.config.Batch { // the node gives an event its own time
			c.found |= validate.ZonedClock
		}
		return
	}
	seen := &c.shapes[0]
	if !IsDigit(text[len(text)-1]) {
		seen = &c.shapes[1]
	}
	if shape := uint64(1) << (len(text) % 64); *seen&shape == 0 {
		*seen |= shape
		c.zoneless = c.zoneless || !isDateInDigits(text) && schemas.Zoneless(text)
		if isOnlyDate(text) {
			c.hasDates = true
			return
		}
		c.hasTimes = true
		c.found |= f.clockOf(text)
	}
}

func (f *fieldParser) clockOf(text string) validate.Clocks {
	zone := cmp.Or(f.config.Zone, f.times.zones.Hours)
	switch {
	case isDateInDigits(text):
		zone = f.times.zones.Hours // it is stored as written, and read in the table's zone
	case !schemas.Zoneless(text):
		return validate.ZonedClock
	}
	switch {
	case !isUnknownZone(zone):
		return validate.ZonedClock
	// Drafts choose UTC for a zone that they do not know, so only the format option confirms it.
	// Local and true times are then the same.
	case timezone.IsUTC(f.config.Zone) && schemas.ZoneAbbreviation(text) == "":
		return 0
	}
	return validate.LocalClock
}

func isOnlyDate(text string) bool {
	if isDateInDigits(text) {
		return len(text) <= len("20060102")
	}
	t, _ := schemas.ReadTime(text, time.UTC)
	return schemas.Zoneless(text) && IsMidnight(t) && !strings.Contains(text, ":")
}

func isUnknownZone(zone string) bool { return zone == "" || timezone.IsUTC(zone) }
