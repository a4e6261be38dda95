package jobfile

import (
	"fmt"
	"io"
	"strings"
	"testing"

	"choir.example/internal/job"
	"choir.example/internal/protocol"
	"google.golang.org/protobuf/proto"
)

const (
	boosted          = trees + "\n"
	exactHistograms  = "compression: {histograms: exact}\n"
	coarseHistograms = "compression: {histograms: coarse}\n"
)

func TestWhichNewJobsGetCoarseHistograms(t *testing.T) {
	for keys, want := range map[string]struct{ coarse, codec bool }{
		trees:                                  {true, true},
		boosted + "privacy: {updates: masked}": {true, true},
		boosted + "compression: {codec: adaptive}": {true, true},
		boosted + coarseHistograms:                 {true, true},
		boosted + exactHistograms:                  {false, true},
		boosted + "protocol: 3":                    {false, true},
		boosted + noCodec:                          {false, false},
		logistic:                                   {false, true},
	} {
		s, settings, _ := submitted(t, keys+"\n", federation{protocol: protocol.V5})
		if isCoarse(s.Spec) != want.coarse || job.HasCodec(settings) != want.codec ||
			(s.Spec.Protocol == protocol.V4) != want.coarse {
			t.Errorf("%q: %+v in protocol %d", keys, settings.Compression, s.Spec.Protocol)
		}
	}
	for keys, want := range map[string]string{
		logistic + coarseHistograms:                    "applies only to tree models",
		boosted + "compression: {histograms: rough}\n": "expected coarse or exact"} {
		_, err := Read(jobFile(t, keys), Overrides{}, io.Discard)
		if !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%q: %v, want %q", keys, err, want)
		}
	}
}

func TestCoarseHistogramsKeepOlderMembersOutOnlyByName(t *testing.T) {
	to := federation{protocol: protocol.V3}
	s, _, note := submitted(t, trees, to)
	if s.Spec.Protocol != protocol.V3 || !strings.Contains(note, "will use exact histograms") {
		t.Errorf("%s in protocol %d: %s", s.Spec.Algorithm, s.Spec.Protocol, note)
	}
	s, _, note = submitted(t, boosted+coarseHistograms, to)
	if !isCoarse(s.Spec) || !strings.Contains(note, "older versions of choir cannot participate") {
		t.Errorf("%s: %s", s.Spec.Algorithm, note)
	}
}

func TestAnUpdateKeepsTheHistograms(t *testing.T) {
	for _, c := range []struct {
		before, after string
		changes       bool
	}{
		{"", "", false},
		{exactHistograms, "", false},
		{exactHistograms, "compression: {codec: adaptive}\n", false},
		{"compression: {codec: none, histograms: coarse}\n", "", false},
		{exactHistograms, coarseHistograms, true},
		{"", exactHistograms, true},
		{"", noCodec, true},
	} {
		present, _, _ := submitted(t, boosted+c.before, current)
		s, err := Read(jobFile(t, boosted+c.after), Overrides{}, io.Discard)
		if err == nil {
			err = s.NegotiateUpdate(t.Context(), current, present.Spec, io.Discard)
		}
		if err != nil {
			t.Fatalf("%+v: %v", c, err)
		}
		if (isCoarse(s.Spec) != isCoarse(present.Spec)) != c.changes ||
			proto.Equal(s.Spec, present.Spec) == c.changes {
			t.Errorf("%+v: from %s to %s", c, present.Spec.Algorithm, s.Spec.Algorithm)
		}
	}
}

func TestDefaultsOfCompressionAreNamed(t *testing.T) {
	for keys, want := range map[string]string{
		boosted:                   "{codec: adaptive, histograms: coarse}",
		boosted + exactHistograms: "{codec: adaptive}",
		logistic:                  "{codec: adaptive}",
		boosted + noCodec:         "",
		boosted + "compression: {codec: adaptive}\n":  "{histograms: coarse}",
		logistic + "compression: {codec: adaptive}\n": "",
	} {
		s, _, _ := submitted(t, keys, current)
		if got := s.CompressionNote(); !strings.Contains(got, want) || (got == "") != (want == "") {
			t.Errorf("%q: %q, want %q", keys, got, want)
		}
	}
}

func TestAnUpdateNamesExactHistograms(t *testing.T) {
	coarse, _, _ := submitted(t, boosted, current)
	exact, _, _ := submitted(t, boosted+exactHistograms, current)
	for want, c := range map[string][2]*Submission{"from coarse to exact": {coarse, exact},
		"from exact to coarse": {exact, coarse}} {
		all, err := job.SettingsChanges(c[0].Spec, c[1].Spec)
		if err != nil || len(all) == 0 || all[0].How != want && all[len(all)-1].How != want {
			t.Errorf("%v, %v; want %s", all, err, want)
		}
	}
}

func TestTheExampleJobGetsTheCodec(t *testing.T) {
	s, err := Read("../../../../deploy/local/job.yaml", Overrides{}, io.Discard)
	if err != nil {
		t.Fatal(err)
	}
	if !strings.Contains(s.CompressionNote(), "{codec: adaptive}") {
		t.Errorf("its settings are %s", s.Spec.Algorithm)
	}
}
