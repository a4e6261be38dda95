package federation

import (
	"math"
	"testing"
	"time"

	"choir.example/fedavg"
	"choir.example/internal/eval"
	"choir.example/internal/eval/review"
	"choir.example/internal/job/jobspec"
	"choir.example/internal/protocol"
	"choir.example/internal/testutil/tier"
	"choir.example/model"
	choirv1 "choir.example/proto/choir/v1"
)

// For every kind of job, the second run compares its model with the served model on all nodes.
// withShops then recomputes each sum from the nodes' values before masking.
func TestEveryKindOfJobIsReviewed(t *testing.T) {
	tier.Long.Require(t)
	mlp := model.Architecture{Name: "mlp", Hidden: []int{4}}
	trees := model.Architecture{Name: "trees", Depth: 1, Bins: 4}
	items := model.Architecture{Name: "next-item"}
	for name, c := range map[string]struct {
		rows     func(*shops, *FederationConfig)
		settings fedavg.Settings
	}{
		"network": {withBooleans, fedavg.Settings{Architecture: mlp}},
		"trees":   {withBooleans, fedavg.Settings{Architecture: trees}},
		"quantiles": {withNumbers, fedavg.Settings{Architecture: trees,
			Head: model.Head{Quantiles: []float64{.1, .9}}}},
		"counts": {withPurchases, fedavg.Settings{Architecture: items,
			Head: model.Head{Recommend: "counts"}}},
		"recommender": {withPurchases, fedavg.Settings{Architecture: items,
			Head: model.Head{Recommend: model.RecommendBoth}}},
	} {
		for _, updates := range []string{"plain", "masked"} {
			t.Run(name+", "+updates, func(t *testing.T) {
				if name != "network" {
					tier.Costly.Require(t)
				}
				withShops(t, 1, 1, 3, func(s *shops) {
					s.wantReview(c.settings, updates == "masked")
				}, c.rows)
			})
		}
	}
}

func (s *shops) wantReview(settings fedavg.Settings, masked bool) {
	recurring := func(spec *choirv1.JobSpec) {
		spec.Publish, spec.EveryMs, spec.Rounds, spec.EveryRounds = "", 60_000, 2, 2
		spec.Protocol, spec.MinimumCohort, spec.StudentHidden = protocol.V3, 3, 0
	}
	if masked {
		s.submitMasked("job", 2, func(a *fedavg.Settings, spec *choirv1.JobSpec) {
			*a = settings
			recurring(spec)
		})
	} else {
		s.submit("job", 0, func(spec *choirv1.JobSpec) {
			algorithm, err := jobspec.Encode(&settings)
			s.must(err)
			spec.Algorithm = algorithm
			recurring(spec)
		})
	}
	var job *choirv1.JobStatus
	rests := func(runs int) func() bool {
		return func() bool {
			job = s.job("job")
			return job.State == "resting" && len(job.Rounds) > 3*runs
		}
	}
	s.until("the first run ends", 5*time.Minute, rests(1))
	r, e := review.Of(job.Review), job.Variants[0].Evaluation
	if r == nil || r.Nodes != 3 || len(r.Models) != 1 {
		s.t.Fatalf("review %+v\n%s", r, describe(job))
	}
	if c := job.Standing.GetScorecard(); c.GetMetric() != e.Figures[0].Key || c.Baseline == 0 {
		s.t.Errorf("scorecard %v", c)
	}
	var all eval.Moments
	for _, age := range r.Models[0].Ages {
		all = all.Plus(age)
	}
	got, want := math.Ldexp(all.Mean(), int(r.Exponent)), float64(e.Loss)/(1<<20)/float64(e.Examples)
	minimum, limit := want, want
	if settings.Head.Recommend != "" { // the loss is the logarithm of a rank among 12 items
		first := float64(e.Correct) / float64(e.Examples)
		ten := float64(e.Figures[1].Millionths) / 1e6 // HR@10
		minimum = (ten-first)*math.Log(2) + (1-ten)*math.Log(11)
		limit = (ten-first)*math.Log(10) + (1-ten)*math.Log(12)
	}
	if all.Count != e.Examples || got < minimum-1e-4 || got > limit+1e-4 {
		s.t.Errorf("a loss of %v on %d rows, the evaluation has %v to %v on %d", got, all.Count, minimum,
			limit, e.Examples)
	}
	s.until("the second run ends", 5*time.Minute, rests(2))
	if r = review.Of(job.Review); r == nil || r.Nodes != 3 {
		s.t.Fatalf("review %+v\n%s", r, describe(job))
	}
	// A count-based recommender trained on the same rows reproduces the served model, so there is
	// nothing to compare.
	if m := r.Models[0]; settings.Head.Recommend != "counts" &&
		(len(r.Models) != 2 || m.Nodes != 3 || m.Gain.Count != all.Count || m.Gain.Squares == 0) {
		s.t.Errorf("%d models, the first has %+v", len(r.Models), m)
	}
	s.stopJob()
}
