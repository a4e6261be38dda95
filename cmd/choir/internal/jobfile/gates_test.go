package jobfile

import (
	"io"
	"strings"
	"testing"

	"choir.example/internal/protocol"
)

// gate_answers is on by default unless the coordinators are too old for it. An update keeps the
// job's current value.
func TestGatesOfAnswersAreForNewJobs(t *testing.T) {
	older := federation{protocol: protocol.V3}
	for to, want := range map[*federation]bool{&upgraded: true, &mixed: true, &older: false} {
		var stderr strings.Builder
		job := zonedJob(t, "every: 24h")
		if err := job.Negotiate(t.Context(), withoutZones{*to}, &stderr); err != nil ||
			job.Spec.GateAnswers != want || strings.Contains(stderr.String(), "only the metric") == want {
			t.Fatalf("%+v: %v, %v; %s", *to, job.Spec.GateAnswers, err, &stderr)
		}
		job.Spec.Personalise = true // minimises the difference from the newest defaults
		for keys, want := range map[string]bool{"": want, "\ngate_answers: true": true,
			"\ngate_answers: false": false} {
			update := zonedJob(t, "every: 24h"+keys)
			err := update.NegotiateUpdate(t.Context(), withoutZones{upgraded}, job.Spec, io.Discard)
			if err != nil || update.Spec.GateAnswers != want {
				t.Errorf("%+v, updated%s: %v, %v", *to, keys, update.Spec.GateAnswers, err)
			}
		}
	}
}
