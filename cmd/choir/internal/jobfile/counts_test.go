package jobfile

import (
	"io"
	"strings"
	"testing"

	"choir.example/internal/job/jobspec"
	"choir.example/internal/protocol"
)

func TestNewDeviceJobsBoundTheirCountsAndUpdatesKeepTheChoice(t *testing.T) {
	const devices = "population: devices\nprivacy: {updates: plain}\n"
	for _, c := range []struct {
		keys, update, note string
		to                 federation
		bounded, updated   bool
	}{
		{boosted + devices, "", "apps need protocol version 6", current, true, true},
		{boosted + devices, "", "can outweigh", federation{protocol: protocol.V5}, false, false},
		{boosted + devices, "protocol: 6", "", federation{protocol: protocol.V5}, false, true},
		{boosted + devices + "protocol: 5", "", "", current, false, false},
		{logistic + devices, "", "", current, false, false},
		{devices, boosted, "", current, false, true},
		{boosted, "", "", current, false, false},
	} {
		present, settings, note := submitted(t, c.keys, c.to)
		s, err := Read(jobFile(t, c.keys+c.update), Overrides{}, io.Discard)
		if err == nil {
			err = s.NegotiateUpdate(t.Context(), current, present.Spec, io.Discard)
		}
		if err != nil {
			t.Fatal(err)
		}
		if settings.BoundedCounts != c.bounded || !strings.Contains(note, c.note) ||
			jobspec.Declare(s.Spec).BoundedCounts != c.updated {
			t.Errorf("%+v: %s, then %s: %s", c, present.Spec.Algorithm, s.Spec.Algorithm, note)
		}
	}
}
