package ingest

import (
	"cmp"
	"fmt"
	"slices"

	"choir.example/internal/data/schemas"
	"choir.example/internal/data/timezone"
)

// A node without a table predicts in the release's zone, and from then on in the table's. So a
// table starts with the zone of the release, and gets another one only if a person names it.

// servedZone returns the zone of the first served release that takes hours or days from the times
// of a table. ok is false if there is no such release.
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

// withDefaultZone returns the schema for a table without rows. If it names no zone, it gets the one
// in which requests are read now. held is nil for a new table. That takes the zone of a served
// release in place of UTC too, which a draft writes if it knows no other.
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

// zoneMismatchNote says that a table reads times otherwise than a release does by itself.
func zoneMismatchNote(table, release string) string {
	return fmt.Sprintf("answers move: requests take hours and days in the table's zone (%s), not "+
		"in that of the release in use (%s); choir data schema --zone changes the table's",
		cmp.Or(table, "none"), cmp.Or(release, "none"))
}
