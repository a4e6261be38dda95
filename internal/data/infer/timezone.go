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

// setZone gives a draft's time column its zone. If none is known, it takes one that keeps the
// file's hours as they are written, and says so: without a zone one instant would have many hours.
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
	const hint = "draft again with --zone, such as --zone Asia/Shanghai"
	zone := when.offsets.zone()
	columns[at].Zone = cmp.Or(zone, "UTC")
	note := "its times name no zone, so they count as UTC; if requests will name one, " + hint
	t, named := parse.Instant(when.previous)
	switch {
	case zone != "":
		note = fmt.Sprintf("its zone, %s, is guessed from the offsets of its times; for a place with "+
			"another summer time, %s", zone, hint)
	case named:
		note = "its times are in UTC, and so are their hours and days; for local ones, " + hint
	}
	if slices.ContainsFunc(columns,
		func(c schemas.Column) bool { return c.Part == schemas.PartHour }) || zone != "" ||
		named && !parse.IsMidnight(t) {
		out.Warnings = append(out.Warnings, fmt.Sprintf("column %s: %s", when.name, note))
	}
	out.Notes[when.name] = joinNotes(out.Notes[when.name], note)
}

// offsets has the earliest and the latest time that a column has with each offset from UTC.
type offsets map[int][2]time.Time

// observe takes a time. One that names no zone is left out.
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

// likelyZones are the zones in which most people have summer time. +03:00 has none, and stands
// before Athens because more people have it.
var likelyZones = []string{"Europe/Berlin", "Europe/London", "+03:00", "Europe/Athens",
	"America/New_York", "America/Chicago", "America/Los_Angeles", "America/Denver",
	"Australia/Sydney", "Pacific/Auckland"}

// zone returns the first likely zone that has all the offsets at their times, or else the offset of
// the latest time. It is empty if the times name no zone but UTC.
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

// localTime returns a drafted column's time on the clock of its file.
func (d *drafter) localTime(when *profile, x float64) time.Time {
	t, unit := schemas.TimeOf(x)
	zone, _ := parse.LoadZone(readers.NewParser(d.how).FileZone(when.zone))
	if !unit.SinceEpoch() {
		return t
	}
	return t.In(cmp.Or(zone, time.UTC))
}
