package demo

import (
	"testing"

	"choir.example/internal/testutil/tier"
)

// runDemo also checks the recount of the masked sums.
func TestRecommendDemoEvaluatesWhatNodesServe(t *testing.T) {
	tier.Costly.Require(t)
	r := runDemo(t, func(c *DemoConfig) {
		c.Name, c.Nodes, c.Rounds = "recommend", 3, 1
		c.Masked, c.Kill, c.Coordinators = true, false, 1
	})
	if r.Rounds != 2 || r.HistogramGap > 1e-4 {
		t.Errorf("%d rounds; the nodes report an NDCG@10 that differs by %v", r.Rounds, r.HistogramGap)
	}
	ndcg := map[string]float64{}
	for _, trained := range r.Trained {
		ndcg[trained.Key] = trained.Held[0].Value
	}
	if ndcg["popularity"] < .05 || ndcg["buy_again"] < 2*ndcg["popularity"] ||
		ndcg["federated"] < ndcg["buy_again"]-.01 {
		t.Errorf("NDCG@10 is %v", ndcg)
	}
}
