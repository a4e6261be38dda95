package jobfile

import (
	"errors"
	"io"
	"strings"
	"testing"

	"choir.example/internal/job/jobspec"
	"choir.example/internal/usererr"
	"google.golang.org/protobuf/proto"
)

func TestANewJobGetsTheSettingsOfAMaskedOne(t *testing.T) {
	for omitted, stated := range map[string]string{
		"":                         masked,
		"goal: 3\nevery: 24h":      "goal: 3\nevery: 24h\n" + masked,
		"start: j":                 "start: j\n" + masked,
		"privacy: {hide_among: 4}": "privacy: {updates: masked, hide_among: 4}",
	} {
		got, _, _ := submitted(t, omitted, current)
		want, _, _ := submitted(t, stated, current)
		if err := got.maskByDefault(); err != nil || !got.MaskedByDefault {
			t.Fatalf("%q: by default %v, %v", omitted, got.MaskedByDefault, err)
		}
		if !proto.Equal(got.Spec, want.Spec) {
			t.Errorf("%q: %s differ", omitted, changedKeys(t, want.Spec, got.Spec))
		}
	}
}

func TestTheDefaultLeavesOtherJobsUnchanged(t *testing.T) {
	for _, keys := range []string{
		"privacy: {updates: plain}", trees + "\nprivacy: {updates: plain}", trees + "\n" + masked,
		"privacy: {protect: example, epsilon: 3}",
		"population: devices\nprivacy: {protect: node, epsilon: 8}",
	} {
		s, _, _ := submitted(t, keys, current)
		want := proto.CloneOf(s.SubmitJobRequest)
		if err := s.maskByDefault(); err != nil || !proto.Equal(s.SubmitJobRequest, want) {
			t.Errorf("%q: changed, or %v", keys, err)
		}
	}
	experiment := written(t, "x.yaml", "name: x\nseeds: [1]\nrounds: 2\n")
	s, err := Read(experiment, Overrides{Schema: strings.Replace(jobFile(t, ""), "job.yaml",
		"toy.yaml", 1)},
		io.Discard)
	if err != nil {
		t.Fatal(err)
	}
	if err := s.maskByDefault(); err != nil || jobspec.Declare(s.Spec).Masks.On {
		t.Errorf("the experiment is masked, or %v", err)
	}
}

func TestAJobThatCannotHaveTheDefaultIsRefused(t *testing.T) {
	for keys, reason := range map[string]string{
		"canary: 10%":            "canary",
		"robust: {rule: median}": "median",
		"minimum_cohort: 2":      "minimum_cohort is 2",
		"goal: 2":                "goal",
		trees:                    "complete sets",
	} {
		s, _, _ := submitted(t, keys, current)
		refusal, ok := errors.AsType[*usererr.Hinted](s.maskByDefault())
		if !ok || !strings.Contains(refusal.Error(), reason) ||
			!strings.Contains(refusal.Hint, "privacy: {updates: plain}") {
			t.Fatalf("%q: %+v", keys, refusal)
		}
		if offersMasks := strings.Contains(refusal.Hint, masked); offersMasks != (keys == trees) {
			t.Errorf("%q: %s", keys, refusal.Hint)
		}
	}
}

func TestAFileThatOmitsUpdatesKeepsAJobPlain(t *testing.T) {
	// The first file is that of a job that was stored before masks were the default.
	for _, keys := range []string{"", trees, "privacy: {updates: plain}"} {
		before, _, _ := submitted(t, keys, current)
		omitting := strings.TrimPrefix(keys, "privacy: {updates: plain}")
		got, note := updated(t, statusOf(before), jobFile(t, omitting+"\nseed: 1"), current)
		if changed := changedKeys(t, before.Spec, got.Spec); changed != "seed" ||
			!strings.Contains(note, "others: privacy.updates;") {
			t.Errorf("%q: %s changed; %s", keys, changed, note)
		}
	}
}
