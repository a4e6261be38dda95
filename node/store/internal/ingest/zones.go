package ingest

import (
	"cmp"
	"fmt"
	"slices"

	"choir.example/internal/data/schemas"
	"choir.example/internal/data/timezone"
)

// To derive the hour and day from a timestamp, a prediction needs a time zone. A node uses its
// table's zone, or the release's zone if it has no table yet. To keep predictions consistent, a new
// table starts with the release's zone, unless a user sets another zone explicitly.

// servedZone returns the time zone of a release that the node serves for the named table. It uses
// the first release whose schema derives hours or days from a timestamp. It returns false if there
// is no such release.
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

// withDefaultZone returns the schema to store for an empty table. If the schema `given` has no time
// zone, the result uses the zone that prediction requests currently use. `held` is the table's
// current schema, or nil for a new table.
//
// Schema inference writes UTC by default. For a new table, UTC is therefore treated as a missing
// zone, and is replaced with the zone of a release that the node serves.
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
