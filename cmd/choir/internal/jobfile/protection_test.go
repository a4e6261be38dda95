package jobfile

import (
	"io"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"
)

func TestAFileThatOmitsUpdatesKeepsTheMasks(t *testing.T) {
	const masked = "privacy: {updates: masked}\n"
	for _, other := range []string{"", boosted, "goal: 3\n"} {
		before, _, _ := submitted(t, other+masked, current)
		present := statusOf(before)
		want, _, _ := submitted(t, other+masked+"seed: 1", current)
		// The second update follows a file that did not set the key either.
		for range 2 {
			got, note := updated(t, present, jobFile(t, other+"seed: 1"), current)
			if !proto.Equal(got.Spec, want.Spec) {
				t.Errorf("%q: %s differ; %s", other, changedKeys(t, want.Spec, got.Spec), note)
			}
			present = statusOf(got)
		}
	}
}

func TestRemovingAProtectiveKeyIsRefusedByName(t *testing.T) {
	const private = "protect: example, epsilon: 3"
	for _, c := range []struct{ before, after, refusal string }{
		{private, "", "no longer sets privacy.protect, privacy.epsilon,"},
		{private + ", delta: 1e-7", private, "no longer sets privacy.delta,"},
		{private + ", clip: 0.5", private, "no longer sets privacy.clip,"},
		{private + ", sample_rate: 0.01", private, "no longer sets privacy.sample_rate,"},
		{private + ", steps: 3", private, "no longer sets privacy.steps,"},
		{private + ", delta: 1e-5", private, ""},
		{private + ", updates: masked", private, ""},
		{"clip: 1", "", "does not set privacy.clip,"},
		{"clip: 1", "clip: 0", ""},
	} {
		before, _, _ := submitted(t, "privacy: {"+c.before+"}", current)
		s, err := Read(jobFile(t, "privacy: {"+c.after+"}"), Overrides{}, io.Discard)
		if err != nil {
			t.Fatal(err)
		}
		err = s.resolveUpdate(t.Context(), current, statusOf(before), io.Discard)
		if (err == nil) != (c.refusal == "") || err != nil && !strings.Contains(err.Error(), c.refusal) {
			t.Errorf("%+v: %v", c, err)
		}
	}
}
