package jobfile

import (
	"context"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"choir.example/internal/data/schemas"
	"choir.example/internal/protocol"
	"choir.example/model"
	choirv1 "choir.example/proto/choir/v1"
)

// withoutZones is a federation whose older nodes use protocol 3.
type withoutZones struct{ federation }

func (f withoutZones) NodesBelowProtocol(
	_ context.Context, version uint32,
) (*choirv1.StatusReply, error) {
	if version <= protocol.V3 {
		f.older = 0
	}
	return &choirv1.StatusReply{Protocol: f.protocol, OlderCount: f.older}, nil
}

// zonedJob reads a job whose schema has a time zone.
func zonedJob(t *testing.T, keys string) *Submission {
	t.Helper()
	dir := t.TempDir()
	for name, text := range map[string]string{"job.yaml": "name: j\nschema: toy.yaml\n" + keys,
		"toy.yaml": "name: toy\nunit: row\nlabel: y\ncolumns:\n  - {name: at, kind: time, zone: UTC}" +
			"\n  - {name: hour, part: hour, of: at}\n  - {name: y, kind: boolean}\n"} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	s, err := Read(filepath.Join(dir, "job.yaml"), Overrides{}, io.Discard)
	if err != nil {
		t.Fatal(err)
	}
	return s
}

var upgraded, mixed = federation{protocol: protocol.V4}, federation{protocol: protocol.V4, older: 1}

func TestADraftedZoneDoesNotKeepOlderMembersOut(t *testing.T) {
	for _, c := range []struct {
		keys, note string
		to         federation
		needs      uint32
	}{
		{"", "", upgraded, protocol.V4},
		{"", "upgrade all coordinators", federation{protocol: protocol.V3}, protocol.V3},
		{"", "set protocol: 4", mixed, protocol.V3},
		{"protocol: 4", "", mixed, protocol.V4},
		{"protocol: 3", "sets protocol: 3", upgraded, protocol.V3},
		{"protocol: 2", "sets protocol: 2", upgraded, protocol.V2},
	} {
		var stderr strings.Builder
		s := zonedJob(t, c.keys)
		if err := s.Negotiate(t.Context(), withoutZones{c.to}, &stderr); err != nil {
			t.Fatal(err)
		}
		said := stderr.String()
		if s.Spec.Protocol != c.needs || !strings.Contains(said, c.note) || c.note == "" && said != "" ||
			s.ZoneNote() != "" {
			t.Errorf("%+v: protocol %d; %s%s", c, s.Spec.Protocol, said, s.ZoneNote())
		}
	}
}

func TestAnUpdateBringsNoZoneThatKeepsOlderNodesOut(t *testing.T) {
	for _, c := range []struct {
		submitted, updated federation
		zone               bool
	}{{mixed, mixed, false}, {mixed, upgraded, true}, {upgraded, mixed, true}} {
		job, update := zonedJob(t, "every: 24h"), zonedJob(t, "every: 24h")
		err := job.Negotiate(t.Context(), withoutZones{c.submitted}, io.Discard)
		if err == nil {
			err = update.NegotiateUpdate(t.Context(), withoutZones{c.updated}, job.Spec, io.Discard)
		}
		if zone := strings.Contains(string(update.Spec.Schema), "UTC"); err != nil || zone != c.zone {
			t.Errorf("%+v: the schema is %s, %v", c, update.Spec.Schema, err)
		}
	}
}

func TestAPushedZoneDoesNotKeepOlderNodesOut(t *testing.T) {
	for to, want := range map[*federation]string{&upgraded: "UTC", &mixed: ""} {
		var stderr strings.Builder
		p := Pushed{Model: &model.Model{Schema: zonedJob(t, "").schema}, Stderr: &stderr}
		err := p.NegotiateZone(t.Context(), withoutZones{*to})
		if err != nil || p.Model.Schema.Zone() != want || (stderr.Len() > 0) != (want == "") {
			t.Errorf("%+v: zone %q, %v; %s", *to, p.Model.Schema.Zone(), err, &stderr)
		}
	}
}

func TestAJobWithHoursButNoZoneIsWarnedOf(t *testing.T) {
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

// Personal models are on by default unless the coordinators are too old for them. An update keeps
// the job's current setting.
func TestPersonalModelsFitTheFederation(t *testing.T) {
	older := federation{protocol: protocol.V3}
	for to, want := range map[*federation]bool{&upgraded: true, &mixed: true, &older: false} {
		var stderr strings.Builder
		job, update := zonedJob(t, "every: 24h"), zonedJob(t, "every: 24h")
		err := job.Negotiate(t.Context(), withoutZones{*to}, &stderr)
		if err == nil {
			err = update.NegotiateUpdate(t.Context(), withoutZones{upgraded}, job.Spec, io.Discard)
		}
		if err != nil || job.Spec.Personalise != want || update.Spec.Personalise != want ||
			strings.Contains(stderr.String(), "serve the federated model") == want {
			t.Errorf("%+v: %v, and %v after an update; %v; %s", *to, job.Spec.Personalise,
				update.Spec.Personalise, err, &stderr)
		}
	}
}

func TestADraftedSplitByDoesNotKeepOlderMembersOut(t *testing.T) {
	for i, to := range []federation{{protocol: protocol.V6}, {protocol: protocol.V5},
		{protocol: protocol.V6, older: 1}} {
		var stderr strings.Builder
		s := zonedJob(t, "")
		s.schema.SplitBy = "1d"
		s.Spec, _ = s.resolve()
		if err := s.Negotiate(t.Context(), withoutZones{to}, &stderr); err != nil {
			t.Fatal(err)
		}
		kept := strings.Contains(string(s.Spec.Schema), "splitBy")
		if kept != (i == 0) || kept != (s.Spec.Protocol == protocol.V6) ||
			kept == strings.Contains(stderr.String(), "omits splitBy") {
			t.Errorf("%+v: protocol %d, schema %s; %s", to, s.Spec.Protocol, s.Spec.Schema, &stderr)
		}
	}
}
