package infer

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"choir.example/internal/data/readers"
	"choir.example/internal/data/readers/parse"
	"choir.example/internal/data/schemas"
	"choir.example/internal/data/timezone"
)

const (
	zoneHint     = "draft the schema again with --zone, such as --zone Asia/Shanghai"
	zonelessNote = "the times have no time zone and are treated as UTC; if prediction requests will " +
		"include a time zone, " + zoneHint
)

// setZone sets the time zone of the time column in a draft schema. Without a zone, the same instant
// could yield different features, such as the hour, when written with different UTC offsets. If the
// file's zone is unknown, setZone chooses one that preserves the hours in the file, and adds a note
// for the user.
func (d *drafter) setZone(out *Draft) {
	columns := out.Schema.Columns
	at := slices.IndexFunc(columns, func(c schemas.Column) bool { return c.Kind == schemas.Time })
	if at < 0 {
		return
	}
	when := d.columns[slices.IndexFunc(d.columns,
		func(p *profile) bool { return p.name == columns[at].Name })]
	columns[at].Zone = readers.NewParser(d.how).FileZone(when.zone)
	if columns[at].Zone != "" || !schemas.HasParts(out.Schema) {
		return
	}
	zone := when.offsets.zone()
	columns[at].Zone = cmp.Or(zone, "UTC")
	note := zonelessNote
	t, named := parse.Instant(when.previous)
	switch {
	case zone != "":
		note = fmt.Sprintf("the time zone %s was guessed from the UTC offsets; if your location has "+
			"different daylight saving rules, %s", zone, zoneHint)
	case named:
		note = "the times are in UTC, so hours and days are derived in UTC; to use local time, " + zoneHint
	}
	if slices.ContainsFunc(columns,
		func(c schemas.Column) bool { return c.Part == schemas.PartHour }) || zone != "" ||
		named && !parse.IsMidnight(t) {
		out.Warnings = append(out.Warnings, fmt.Sprintf("column %s: %s", when.name, note))
	}
	out.Notes[when.name] = cmp.Or(out.Notes[when.name], note)
}

// offsets maps each UTC offset in a column to the earliest and latest time with that offset.
type offsets map[int][2]time.Time

// observe records the offset of a time. Times without a zone are skipped.
func (o offsets) observe(text string) {
	if schemas.Zoneless(text) {
		return
	}
	t, err := schemas.ReadTime(text, time.UTC)
	if err != nil {
		return
	}
	_, offset := t.Zone()
	span, seen := o[offset]
	if !seen || t.Before(span[0]) {
		span[0] = t
	}
	if !seen || t.After(span[1]) {
		span[1] = t
	}
	o[offset] = span
}

// likelyZones lists the time zones to try, in order of preference. They are the most populous zones
// with daylight saving time, plus the fixed offset +03:00. In summer, Europe/Athens also has the
// offset +03:00, but the fixed offset comes first because more people use it.
var likelyZones = []string{"Europe/Berlin", "Europe/London", "+03:00", "Europe/Athens",
	"America/New_York", "America/Chicago", "America/Los_Angeles", "America/Denver",
	"Australia/Sydney", "Pacific/Auckland"}

// zone guesses the column's time zone. It returns the first entry of likelyZones that matches all
// observed UTC offsets. If none matches, it returns the most recent non-zero offset. It returns ""
// if there is no such offset.
func (o offsets) zone() string {
	var latest time.Time
	for offset, span := range o {
		_, its := latest.Zone()
		if offset != 0 && (latest.IsZero() || cmp.Or(span[1].Compare(latest), offset-its) > 0) {
			latest = span[1]
		}
	}
	if latest.IsZero() {
		return ""
	}
	if at := slices.IndexFunc(likelyZones, o.fit); at >= 0 {
		return likelyZones[at]
	}
	return parse.KnownZone(latest.Format("-07:00"))
}

func (o offsets) fit(name string) bool {
	zone, err := timezone.Load(name)
	if err != nil {
		return false
	}
	for offset, span := range o {
		for _, t := range span {
			if _, there := t.In(zone).Zone(); there != offset {
				return false
			}
		}
	}
	return true
}

// localTime converts a value of the time column to a time in the file's time zone.
func (d *drafter) localTime(when *profile, x float64) time.Time {
	t, unit := schemas.TimeOf(x)
	zone, _ := parse.LoadZone(readers.NewParser(d.how).FileZone(when.zone))
	if !unit.SinceEpoch() {
		return t
	}
	return t.In(cmp.Or(zone, time.UTC))
}
