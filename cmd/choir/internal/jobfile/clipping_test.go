package jobfile

import (
	"bytes"
	"io"
	"strings"
	"testing"

	"choir.example/internal/job/jobspec"
	"choir.example/internal/protocol"
	"choir.example/internal/testutil/tier"
)

func TestCalibratedClippingDoesNotKeepOlderMembersOut(t *testing.T) {
	tier.Long.Require(t)
	const private = "privacy: {protect: example, epsilon: 3"
	const named = ", clipping: calibrated}"
	for _, c := range []struct {
		keys, clipping, note string
		to                   federation
		needs                uint32
	}{
		{"}", "calibrated", "", upgraded, protocol.V4},
		{", clip: 1}", "", "", upgraded, protocol.V3},
		{", clipping: plain}", "", "", upgraded, protocol.V3},
		{", clip: 2, clipping: calibrated}", "calibrated", "", upgraded, protocol.V4},
		{"}", "", "upgrade all coordinators", federation{protocol: protocol.V3}, protocol.V3},
		{"}", "", "upgrade all coordinators", federation{protocol: protocol.V2}, protocol.V2},
		{"}", "", "set protocol: 4", mixed, protocol.V3},
		{"}\nprotocol: 4", "calibrated", "", mixed, protocol.V4},
		{"}\nprotocol: 3", "", "sets protocol: 3", upgraded, protocol.V3},
		{named, "calibrated", "cannot participate in the job: some nodes", mixed, protocol.V4},
		{", clip: 2" + named, "calibrated", "cannot participate in the job: some", mixed, protocol.V4},
		{named, "calibrated", "cannot participate in the job: the coordinators",
			federation{protocol: protocol.V3}, protocol.V4},
		{named + "\nprotocol: 4", "calibrated", "", mixed, protocol.V4},
		{", clipping: plain}", "", "will not use the adaptive codec", mixed, protocol.V3},
	} {
		var stderr strings.Builder
		s, err := readWindowed(t, "schema: keyed.yaml\n"+private+c.keys)
		if err == nil {
			err = s.Negotiate(t.Context(), withoutZones{c.to}, &stderr)
		}
		if err != nil {
			t.Fatal(err)
		}
		settings, _ := jobspec.Settings(s.Spec)
		if said := stderr.String(); settings.Privacy.Clipping != c.clipping ||
			s.Spec.Protocol != c.needs || !strings.Contains(said, c.note) || c.note == "" && said != "" {
			t.Errorf("%+v: clipping %q, protocol %d; %s", c, settings.Privacy.Clipping, s.Spec.Protocol,
				said)
		}
	}
	_, err := readWindowed(t, "schema: keyed.yaml\n"+private+", clipping: exact}")
	if err == nil || !strings.Contains(err.Error(), "expected calibrated or plain") {
		t.Errorf("an unknown clipping: %v", err)
	}
}

func TestAnUpdateKeepsTheClipping(t *testing.T) {
	const keys = windowedJob + "window: 30d; validation: rows.csv; every: 24h"
	for _, c := range [][2]federation{{mixed, upgraded}, {upgraded, mixed}} {
		job, err := readWindowed(t, keys)
		if err != nil {
			t.Fatal(err)
		}
		update, err := readWindowed(t, keys)
		if err == nil {
			err = job.Negotiate(t.Context(), withoutZones{c[0]}, io.Discard)
		}
		if err == nil {
			err = update.NegotiateUpdate(t.Context(), withoutZones{c[1]}, job.Spec, io.Discard)
		}
		if err != nil || !bytes.Equal(update.Spec.Algorithm, job.Spec.Algorithm) {
			t.Errorf("%s became %s, %v", job.Spec.Algorithm, update.Spec.Algorithm, err)
		}
	}
}
