package jobfile

import (
	"bytes"
	"fmt"
	"io"
	"strings"
	"testing"

	"choir.example/fedavg"
	"choir.example/internal/job"
	"choir.example/internal/job/jobspec"
	"choir.example/internal/protocol"
	"choir.example/internal/testutil/python"
	"choir.example/internal/testutil/tier"

	"google.golang.org/protobuf/proto"
)

// A job that specifies the codec requires protocol 3, and keeps the codec even if there are older
// nodes.
func TestCodecNeedsProtocolThree(t *testing.T) {
	for _, keys := range []string{"", "architecture: {name: logistic}\n"} {
		s, settings, note := submitted(t, keys+"compression: {codec: adaptive}\n",
			federation{protocol: protocol.V2})
		if s.Spec.Protocol != protocol.V3 ||
			settings.Compression != (fedavg.Compression{Codec: fedavg.CodecAdaptive}) {
			t.Errorf("%q: protocol %d, %+v: %s", keys, s.Spec.Protocol, settings.Compression, note)
		}
	}
}

const (
	noCodec          = "compression: {codec: none}\n"
	logistic         = "architecture: {name: logistic}\n"
	privateAndMasked = "privacy: {protect: example, epsilon: 3, updates: masked}\n"
)

var current = federation{protocol: protocol.Current}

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
		logistic + "protocol: 2":                  false,
		privateAndMasked:                          false,
		"compression: {rounding: nearest}":        false,
		"compression: {codec: none, bits: 8}":     false,
		"privacy: {protect: example, epsilon: 3}": true,
		"privacy: {updates: masked}\nrounds: 1":   false,
		privateAndMasked + "compression: {codec: adaptive}": true,
	} {
		s, settings, _ := submitted(t, keys+"\n", current)
		if job.HasCodec(settings) != want || want && s.Spec.Protocol < protocol.V3 {
			t.Errorf("%q: %+v in protocol %d", keys, settings.Compression, s.Spec.Protocol)
		}
	}
}

func TestAnExperimentIsSubmittedAsItWasSimulated(t *testing.T) {
	path := jobFile(t, "")
	write(t, path, "name: j\ndata: {schema: toy.yaml}\n")
	s, err := Read(path, Overrides{}, io.Discard)
	if err == nil {
		err = s.Negotiate(t.Context(), current, io.Discard)
	}
	if err != nil {
		t.Fatal(err)
	}
	if strings.Contains(string(s.Spec.Algorithm), "codec") {
		t.Errorf("it has %s", s.Spec.Algorithm)
	}
}

// Older versions do not recognise "codec: none", so it is omitted from the job specification.
func TestCodecNoneIsTheJobOfOlderPrograms(t *testing.T) {
	s, _, note := submitted(t, logistic+noCodec, federation{protocol: protocol.V2, older: 1})
	if strings.Contains(string(s.Spec.Algorithm), "codec") || s.Spec.Protocol > protocol.V2 ||
		strings.Contains(note, "codec") {
		t.Errorf("%s in protocol %d: %s", s.Spec.Algorithm, s.Spec.Protocol, note)
	}
}

func TestTheDefaultCodecKeepsNoOlderMemberOut(t *testing.T) {
	for _, to := range []federation{{protocol: protocol.V2}, {protocol: protocol.Current, older: 1}} {
		for keys, want := range map[string]string{"": "weaker defaults",
			logistic: "will not use the adaptive codec"} {
			s, settings, note := submitted(t, keys, to)
			if job.HasCodec(settings) || s.Spec.Protocol > protocol.V2 || !strings.Contains(note, want) {
				t.Errorf("%q, %+v: %+v in protocol %d: %s", keys, to, settings.Compression,
					s.Spec.Protocol, note)
			}
		}
	}
}

// Nodes on protocol 3 support the codec, but round a private update too coarsely.
func TestAPrivateJobGetsTheCodecOnlyWithProtocolFour(t *testing.T) {
	const private = "privacy: {protect: example, epsilon: 3}\n"
	for keys, want := range map[string]bool{
		"":      true,
		private: false,
		private + "compression: {codec: adaptive}\n": true,
	} {
		_, settings, note := submitted(t, keys, federation{protocol: protocol.V3})
		if job.HasCodec(settings) != want ||
			strings.Contains(note, "will not use the adaptive codec") == want {
			t.Errorf("%q: %+v: %s", keys, settings.Compression, note)
		}
	}
}

// An unchanged file gives the same job terms, so an officer's approval remains valid.
func TestAnUpdateKeepsTheChoiceOfTheCodec(t *testing.T) {
	const adaptive, none = "compression: {codec: adaptive}\n", noCodec
	for _, c := range []struct {
		both, before, after string
		changes             bool
	}{
		{"", "", "", false},
		{"", none, "", false},
		{logistic, "", "", false},
		{logistic, none, "", false},
		{logistic, adaptive, "", false},
		{privateAndMasked, "", "", false},
		{privateAndMasked, adaptive, "", false},
		{logistic + "privacy: {updates: masked}\nrounds: 1\n", adaptive, "", false},
		{"", "", none, true},
		{"", none, adaptive, true},
		{"", "", "compression: {bits: 8}\n", true},
	} {
		present, was, _ := submitted(t, c.both+c.before, current)
		s, err := Read(jobFile(t, c.both+c.after), Overrides{}, io.Discard)
		if err == nil {
			err = s.NegotiateUpdate(t.Context(), current, present.Spec, io.Discard)
		}
		if err != nil {
			t.Fatalf("%+v: %v", c, err)
		}
		now, err := jobspec.Settings(s.Spec)
		if err != nil || (job.HasCodec(now) != job.HasCodec(was)) != c.changes ||
			proto.Equal(s.Spec, present.Spec) == c.changes {
			t.Errorf("%+v: from %v to %v: %v", c, present.Spec, s.Spec, err)
		}
	}
}

// The updated file omits settings that equal the defaults of protocol 2. That protocol has no
// codec, but the job must keep its codec.
func TestAnUpdateToEarlierDefaultsKeepsTheCodec(t *testing.T) {
	present, _, _ := submitted(t, "architecture: {name: mlp, hidden: [32]}\nrounds: 20\n", current)
	s, err := Read(jobFile(t, ""), Overrides{}, io.Discard)
	if err == nil {
		err = s.NegotiateUpdate(t.Context(), current, present.Spec, io.Discard)
	}
	if err != nil {
		t.Fatal(err)
	}
	if !bytes.Equal(s.Spec.Algorithm, present.Spec.Algorithm) {
		t.Errorf("from %s to %s", present.Spec.Algorithm, s.Spec.Algorithm)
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
	for _, release := range []*fedavg.Settings{coded, clipped} {
		_, next, _ := submitted(t, "start: j\npublish: none\n",
			federation{protocol: protocol.Current, release: release})
		if job.HasCodec(next) != job.HasCodec(release) {
			t.Errorf("after %+v: %+v with %v", release.Compression, next.Compression, next.Running)
		}
	}
}
