package jobfile

import (
	"crypto/sha256"
	"fmt"
	"io"
	"strings"
	"testing"

	"choir.example/fedavg"
	"choir.example/model"
	choirv1 "choir.example/proto/choir/v1"

	"google.golang.org/protobuf/proto"
)

// Officers approve a job by the digest of its specification. These digests come from the choir
// release that introduced protocol 3, and only a deliberate change of the defaults may change them.
// A new job also has a codec, personal models and gate_answers, which the test turns off.
func TestJobFilesKeepTheirSpecifications(t *testing.T) {
	withRelease := federation{release: &fedavg.Settings{Inputs: "piecewise",
		Architecture: model.Architecture{Name: "wide-deep"}}}
	for i, c := range []struct {
		want string
		to   federation
		keys string
	}{
		{"887ee78f8b9a", current, ""},
		{"050eaadb1eaa", current, sections},
		{"cb5abdcdae8c", current, "stop_early: {patience: 0}\npublish: none"},
		{"f3ef89a82f4b", current, "privacy: {updates: masked, hide_among: 5}\ngoal: 7"},
		{"79afe9e20ed8", current, "privacy: {updates: masked, hide_among: 5}\ngoal: 7\nover_selection_percent: 0"},
		{"3f18ce7c294a", withRelease, "start: j\nevery: 24h\ncanary: 10%"},
		{"d120132f10b0", withRelease, "start: j@2\nrounds: 0"},
		{"d16a118bde05", current, "model: m\nweight_cap: 7\nminimum_cohort: 3\nminimum_examples: 4\n" +
			"goal: 5\nover_selection_percent: 6\nwhere: a in [1, 2] and b = c\nduration: 1m\n" +
			"wait: 2s\nmax_attempts: 9\nseed: 11\nbudget_rounds: 12\npurpose: why\nprotocol: 3\n" +
			"present_percent: 13\nseen: 3h\nkeep_models: 14\nrelease: last"},
		{"370877ea29fd", current, "unseen: refuse\nalert: 0.5\ngate_int8: 0.1\nprune: 50%\n" +
			"gate_pruned: 0.2\ngate_student: 0.3\nstudent: {name: mlp, hidden: [3]}\n" +
			"student_rows: 5\nstudent_temperature: 3\nstudent_epochs: 2\nstudent_rate: 0.1"},
	} {
		keys := c.keys
		if !strings.Contains(keys, "compression:") {
			keys = noCodec + keys
		}
		s, _, _ := submitted(t, keys, c.to)
		s.Spec.Personalise, s.Spec.GateAnswers = false, false
		differences := s.Spec.Differences
		s.Spec.Differences = false
		s.Spec.Protocol = 3
		if c.keys == sections {
			s.Spec.Protocol = 0
		}
		b, err := proto.MarshalOptions{Deterministic: true}.Marshal(s.Spec)
		if got := fmt.Sprintf("%.6x", sha256.Sum256(b)); err != nil || got != c.want {
			t.Errorf("case %d: digest %s, want %s: %v\n%v", i, got, c.want, err, s.Spec)
		}
		s.Spec.Differences = differences
		update, err := Read(jobFile(t, c.keys), Overrides{}, io.Discard)
		if err == nil {
			err = update.resolveUpdate(t.Context(), c.to, &choirv1.JobStatus{Spec: s.Spec}, io.Discard)
		}
		if err != nil {
			t.Fatalf("case %d: %v", i, err)
		}
		// The coordinator keeps these.
		update.Spec.Start = s.Spec.Start
		update.Spec.Protocol = s.Spec.Protocol
		if !proto.Equal(update.Spec, s.Spec) {
			t.Errorf("case %d: an update has %v", i, update.Spec)
		}
	}
}
