package infer

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"time"

	"choir.example/internal/data/readers"
	"choir.example/internal/data/readers/parse"
	"choir.example/internal/data/schemas"
)

// setZone sets the time zone of the time column in a draft schema. Without a zone, the same instant
// could yield different features, such as the hour, when written with different UTC offsets. If the
// file's zone is unknown, setZone takes its UTC offset, and tells the user how to name the zone.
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
	const hint = "draft the schema again with --zone, such as --zone Asia/Shanghai"
	zone := when.fixedZone()
	columns[at].Zone = cmp.Or(zone, "UTC")
	note := "the times have no time zone and are treated as UTC; if prediction requests will " +
		"include a time zone, " + hint
	t, named := parse.Instant(when.previous)
	switch {
	case zone != "":
		note = fmt.Sprintf("hours and days are derived at the UTC offset %s; to follow daylight "+
			"saving time, %s", zone, hint)
	case named:
		note = "the times are in UTC, so hours and days are derived in UTC; to use local time, " + hint
	}
	if slices.ContainsFunc(columns,
		func(c schemas.Column) bool { return c.Part == schemas.PartHour }) || zone != "" ||
		named && !parse.IsMidnight(t) {
		out.Warnings = append(out.Warnings, fmt.Sprintf("column %s: %s", when.name, note))
	}
	out.Notes[when.name] = cmp.Or(out.Notes[when.name], note)
}

// fixedZone returns the largest UTC offset of the sampled times, or "" if they are all in UTC. With
// the largest one, no midnight falls on the previous day.
func (p *profile) fixedZone() string {
	zone, largest := "", math.MinInt
	for _, text := range p.distinct(sampleRows) {
		t, absolute := parse.Instant(p.probe.YearFirst(text))
		if _, offset := t.Zone(); absolute && offset != 0 && offset > largest {
			zone, largest = parse.KnownZone(t.Format("-07:00")), offset
		}
	}
	return zone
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
