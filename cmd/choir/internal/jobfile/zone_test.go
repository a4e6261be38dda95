package jobfile

import (
	"strings"
	"testing"

	"choir.example/model/data"
)

func TestAJobWithHoursButNoZoneIsWarnedOf(t *testing.T) {
	at, hour := data.Column{Name: "at", Kind: data.Time}, data.Column{Part: data.PartHour, Of: "at"}
	hours := &data.Schema{Columns: []data.Column{at, hour}}
	onlyTime := &data.Schema{Columns: []data.Column{at}}
	for _, schema := range []*data.Schema{hours, hours.WithZone("UTC"), onlyTime, nil} {
		s := Submission{source: source{schema: schema}}
		if note := s.ZoneNote(); strings.Contains(note, "column at has no zone") != (schema == hours) {
			t.Errorf("%v: %q", schema, note)
		}
	}
}
