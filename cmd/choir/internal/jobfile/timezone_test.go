package jobfile

import (
	"strings"
	"testing"

	"choir.example/internal/data/schemas"
)

func TestAJobWithHoursButNoZoneGetsANote(t *testing.T) {
	at, hour := schemas.Column{Name: "at", Kind: schemas.Time}, schemas.Column{Part: schemas.PartHour,
		Of: "at"}
	hours := &schemas.Schema{Columns: []schemas.Column{at, hour}}
	onlyTime := &schemas.Schema{Columns: []schemas.Column{at}}
	for _, schema := range []*schemas.Schema{hours, hours.WithZone("UTC"), onlyTime, nil} {
		s := Submission{source: source{schema: schema}}
		note := s.ZoneNote()
		if strings.Contains(note, "column at has no time zone") != (schema == hours) {
			t.Errorf("%v: %q", schema, note)
		}
	}
}
