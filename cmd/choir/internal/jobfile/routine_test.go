package jobfile

import (
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"
)

func TestRoutineInAnOlderFederation(t *testing.T) {
	var notes strings.Builder
	old := withoutZones{federation{protocol: 5}}
	err := zonedJob(t, "keep_releases: 30").Negotiate(t.Context(), old, &notes)
	if err != nil || !strings.Contains(notes.String(), "keeps all releases") {
		t.Errorf("keep_releases: error %v, notes %q", err, &notes)
	}
	nightly := zonedJob(t, "at: 03:30 UTC")
	if !proto.Equal(nightly.Spec, zonedJob(t, "every: 24h").Spec) {
		t.Error("at changes what nodes receive")
	}
	err = nightly.Negotiate(t.Context(), old, &notes)
	if err == nil || !strings.Contains(err.Error(), "requires protocol version 6") {
		t.Errorf("at: %v", err)
	}
}
