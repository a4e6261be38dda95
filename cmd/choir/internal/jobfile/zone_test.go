package jobfile

import (
	"context"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"choir.example/internal/protocol"
	"choir.example/model/data"
	choirv1 "choir.example/proto/choir/v1"
)

// withoutZones is a federation whose older nodes speak protocol 3.
type withoutZones struct{ federation }

func (f withoutZones) Older(_ context.Context, than uint32) (*choirv1.StatusReply, error) {
	if than <= protocol.V3 {
		f.older = 0
	}
	return &choirv1.StatusReply{Protocol: f.protocol, OlderCount: f.older}, nil
}

func TestADraftedZoneDoesNotKeepOlderMembersOut(t *testing.T) {
	for _, c := range []struct {
		zone, note string
		to         federation
		needs      uint32
	}{
		{"UTC", "", federation{protocol: protocol.V4}, protocol.V4},
		{"UTC", "as they are written", federation{protocol: protocol.V3}, protocol.V3},
		{"UTC", "as they are written", federation{protocol: protocol.V4, older: 1}, protocol.V3},
		{"Asia/Tokyo", "remove zone from", federation{protocol: protocol.V3}, protocol.V4},
	} {
		dir := t.TempDir()
		for name, text := range map[string]string{"job.yaml": "name: j\nschema: toy.yaml\n",
			"toy.yaml": "name: toy\nunit: row\nlabel: y\ncolumns:\n  - {name: at, kind: time, zone: " +
				c.zone + "}\n  - {name: hour, part: hour, of: at}\n  - {name: y, kind: boolean}\n"} {
			if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
				t.Fatal(err)
			}
		}
		var talk strings.Builder
		s, err := Read(filepath.Join(dir, "job.yaml"), Overrides{}, &talk)
		if err == nil {
			err = s.Fit(t.Context(), withoutZones{c.to}, &talk)
		}
		if err != nil {
			t.Fatal(err)
		}
		if s.Spec.Protocol != c.needs || !strings.Contains(talk.String(), c.note) || s.ZoneNote() != "" {
			t.Errorf("%+v: protocol %d; %s%s", c, s.Spec.Protocol, &talk, s.ZoneNote())
		}
	}
}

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
