package federation

import (
	"slices"
	"strings"
	"testing"

	"choir.example/fedavg"
	"choir.example/internal/eval/gate"
	"choir.example/internal/job/jobspec"
	"choir.example/internal/testutil/tier"
	choirv1 "choir.example/proto/choir/v1"
)

// Pruning 99% of the weights leaves a constant model. In a masked job, nodes compare its
// predictions with the float32 model's within their fixed sets, and withShops recounts these sums.
// In a private job, the coordinators make the comparison on synthetic rows.
func TestGatesCompareAnswersUnderProtection(t *testing.T) {
	tier.Long.Require(t)
	for name, privacy := range map[string]fedavg.Privacy{"masked": {},
		"private": {Protect: fedavg.ProtectExample, Epsilon: 30, SampleRate: .5}} {
		t.Run(name, func(t *testing.T) {
			withShops(t, 1, 1, 3, func(s *shops) {
				s.submitMasked("job", 1, func(a *fedavg.Settings, spec *choirv1.JobSpec) {
					a.Privacy, spec.Publish, spec.GateAnswers = privacy, "", true
					spec.PrunePercent, spec.GatePrunedPpm = 99, 190_000
					spec.StudentHidden, spec.Student = 0, []byte(`{"name":"`+jobspec.NoStudent+`"}`)
				})
				job := s.ended("job", "finished")
				release, err := s.Operator().GetRelease(s.t.Context(),
					&choirv1.ReleaseRequest{Model: visitsJob(s.t, s.cfg.Schema).Model})
				s.must(err)
				var agreements []int64
				for _, v := range release.Variants {
					for _, f := range v.Evaluation.Figures {
						if f.Key == gate.AgreementKey {
							agreements = append(agreements, f.Millionths)
						}
					}
				}
				if len(agreements) != 2 || agreements[0] < 990_000 || agreements[1] > 50_000 ||
					!release.Variants[1].Published || release.Variants[2].Published {
					s.t.Errorf("agreements %v of %v", agreements, release.Variants)
				}
				evaluates := slices.ContainsFunc(job.Rounds,
					func(r *choirv1.RoundStatus) bool { return strings.Contains(r.Kind.String(), "EVALUATE") })
				if evaluates == privacy.Protects() {
					s.t.Errorf("rounds:\n%s", describe(job))
				}
			}, enoughForNoise)
		})
	}
}
