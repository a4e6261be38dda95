package jobfile

import (
	"fmt"
	"io"
	"strings"
	"testing"

	"choir.example/fedavg"
	"choir.example/internal/job"
	"choir.example/internal/testutil/python"
	"choir.example/internal/testutil/tier"
)

const (
	noCodec          = "compression: {codec: none}\n"
	logistic         = "architecture: {name: logistic}\n"
	privateAndMasked = "privacy: {protect: example, epsilon: 3, updates: masked}\n"
)

var current federation

func TestWhichNewJobsGetTheCodec(t *testing.T) {
	for keys, want := range map[string]bool{
		"":                                        true,
		logistic:                                  true,
		trees:                                     true,
		"privacy: {updates: masked}":              true,
		"privacy: {clip: 1}":                      true,
		"robust: {rule: median}":                  true,
		"strategy: {name: scaffold}":              true,
		"rounds: 1":                               true,
		"compression: {codec: none}":              false,
		"compression: {bits: 8}":                  false,
		"compression: {sparse: true}":             false,
		"compression: {range: 0.5}":               false,
		"strategy: {name: fedbuff}":               false,
		"start: j\nrounds: 0":                     false,
		privateAndMasked:                          false,
		"compression: {rounding: nearest}":        false,
		"compression: {codec: none, bits: 8}":     false,
		"privacy: {protect: example, epsilon: 3}": true,
		"privacy: {updates: masked}\nrounds: 1":   false,
		privateAndMasked + "compression: {codec: adaptive}": true,
	} {
		s, settings, _ := submitted(t, keys+"\n", current)
		if job.HasCodec(settings) != want {
			t.Errorf("%q: %+v in protocol %d", keys, settings.Compression, s.Spec.Protocol)
		}
	}
}

func TestAnExperimentIsSubmittedAsItWasSimulated(t *testing.T) {
	path := jobFile(t, "")
	write(t, path, "name: j\ndata: {schema: toy.yaml}\n")
	s, err := Read(path, Overrides{}, io.Discard)
	if err == nil {
		err = s.inheritRelease(t.Context(), current, io.Discard)
	}
	if err != nil {
		t.Fatal(err)
	}
	if strings.Contains(string(s.Spec.Algorithm), "codec") {
		t.Errorf("it has %s", s.Spec.Algorithm)
	}
}

func TestTheDefaultCodecSparesRunningStatistics(t *testing.T) {
	tier.Programs.Require(t)
	_, start := python.Trainer(t, t.TempDir(), "json", `import choir
choir.serve({"w": [1], "n.running_var": [1, 1]})`)
	named := fmt.Sprintf("publish: none\narchitecture: {name: external, model: %q}\n", start)
	_, coded, _ := submitted(t, named, current)
	if !job.HasCodec(coded) || len(coded.Running) != 1 {
		t.Errorf("%+v with running statistics %v", coded.Compression, coded.Running)
	}
	_, clipped, _ := submitted(t, named+"privacy: {clip: 1}\n", current)
	if job.HasCodec(clipped) || len(clipped.Running) > 0 {
		t.Errorf("clipped: %+v with running statistics %v", clipped.Compression, clipped.Running)
	}
	for _, codec := range []string{"adaptive", "none"} {
		_, robust, _ := submitted(t, named+"robust: {rule: median}\ncompression: {codec: "+codec+"}\n",
			current)
		if len(robust.Running) != 1 {
			t.Errorf("codec %s: a robust rule compares the running statistics", codec)
		}
	}
	for _, release := range []*fedavg.Settings{coded, clipped} {
		_, next, _ := submitted(t, "start: j\npublish: none\n",
			federation{release: release})
		if job.HasCodec(next) != job.HasCodec(release) {
			t.Errorf("after %+v: %+v with %v", release.Compression, next.Compression, next.Running)
		}
	}
}
