package ingest

import (
	"cmp"
	"fmt"
	"slices"

	"choir.example/internal/data/schemas"
	"choir.example/internal/data/timezone"
)

// A node without a table makes predictions in the release's time zone. Once it has a table, it uses
// the table's zone. A new table therefore starts with the release's zone, and changes it only if a
// user sets one explicitly.

// servedZone finds the first served release that derives hours or days from the named table's
// timestamps, and returns its time zone. It returns false if there is no such release.
func (im *Importer) servedZone(name string) (zone string, ok bool) {
	if im.served == nil {
		return "", false
	}
	for _, schema := range im.served() {
		if schema.Name == name && hasTimeParts(schema) {
			return schema.Zone(), true
		}
	}
	return "", false
}

func hasTimeParts(schema *schemas.Schema) bool {
	return slices.ContainsFunc(schema.Columns, func(c schemas.Column) bool { return c.Part != "" })
}

// withDefaultZone returns the schema to store for an empty table. If the given schema has no time
// zone, it gets the zone that is currently used for prediction requests. The held argument is the
// table's current schema, or nil for a new table. For a new table, a served release's zone also
// replaces UTC, because schema inference writes UTC by default.
func (im *Importer) withDefaultZone(held, given *schemas.Schema) *schemas.Schema {
	switch named := given.Zone() != ""; {
	case !hasTimeParts(given), named && (held != nil || !timezone.IsUTC(given.Zone())):
		return given
	case held != nil:
		return given.WithZone(held.Zone())
	}
	if zone, served := im.servedZone(given.Name); served {
		return given.WithZone(zone)
	}
	return given
}

// zoneMismatchNote returns the note for a table whose time zone differs from that of the served
// release.
func zoneMismatchNote(table, release string) string {
	return fmt.Sprintf("predictions may change: the table's time zone (%s) differs from that of the "+
		"release in use (%s), and prediction requests use the table's zone for hours and days; to "+
		"change the table's zone, run choir data schema --zone",
		cmp.Or(table, "none"), cmp.Or(release, "none"))
}
