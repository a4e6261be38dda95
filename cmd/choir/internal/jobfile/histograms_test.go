package jobfile

import (
	"fmt"
	"io"
	"strings"
	"testing"

	"choir.example/internal/job"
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
		boosted + noCodec:                          {false, false},
		logistic:                                   {false, true},
	} {
		_, settings, _ := submitted(t, keys+"\n", current)
		coarse := settings.Compression.Histograms == "coarse"
		if coarse != want.coarse || job.HasCodec(settings) != want.codec {
			t.Errorf("%q: %+v", keys, settings.Compression)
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
