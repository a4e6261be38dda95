package training

import (
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"choir.example/fedavg"
	"choir.example/internal/job/protect"
	"choir.example/node/internal/budget"
	"choir.example/node/internal/nodetest"
	"choir.example/node/internal/policy"
)

// newSharingTrainer returns a trainer whose job has two rounds, an epsilon of 3, and noise shared
// between two honest nodes.
func newSharingTrainer(t *testing.T) *privateTrainer {
	b := newPrivateTrainer(t, 300, .5)
	p, err := protect.Plan(fedavg.Privacy{Protect: "example", Epsilon: 3, Updates: "masked",
		Noise: "shared"}, 2)
	b.ok(err)
	b.settings.Privacy = p
	return b
}

func TestGuardCheaperChargeNeedsPinnedPeers(t *testing.T) {
	t.Parallel()
	nodetest.WantError(t, policy.Rules{Noise: "shared"}.Check(), "requires policy.peers")
	nodetest.WantError(t, policy.Rules{Noise: "ours"}.Check(), "expected own or shared")
	b := newSharingTrainer(t)
	peers := filepath.Join(b.dir, "peers")
	nodetest.WriteFile(t, peers, []byte(strings.Repeat("a", 64)+"\n"+strings.Repeat("b", 64)))
	for _, b.Policy = range []policy.Rules{{Epsilon: 3}, {Epsilon: 3, Peers: peers}} {
		b.refuses(b.round(0, 0), "allows epsilon 3, and this job would raise the total to 4.")
	}
	b.Policy.Noise = "shared"
	b.ok(b.Policy.Check())
	b.do(b.round(1, 0))
	b.restart()
	b.do(b.round(2, 0))
	if s := b.Ledger.Spent(b.Policy); s.HonestPeers < 2.99 || s.HonestPeers > 3 || s.Epsilon < 4 {
		t.Errorf("spent %+v, want 3 with honest peers and above 4 without", s)
	}
	nodetest.WantError(t, b.Ledger.CheckRound(budget.Job{Spec: b.round(2, 0).Job,
		Policy: policy.Rules{Epsilon: 3.5}}, b.today()), "would raise the total to 4.")
}

func TestGuardRetryDrawsNewNoiseAndPays(t *testing.T) {
	t.Parallel()
	b := newSharingTrainer(t)
	first := b.do(b.round(1, 1))
	b.restart()
	if slices.Equal(b.do(b.round(1, 2)).Vectors[0], first.Vectors[0]) {
		t.Error("a further attempt sends the same share of the noise")
	}
	b.refuses(b.round(2, 1), "spent budget on 2 rounds, and another round would exceed the job's epsilon")
	b.Policy.Noise = "shared" // does not apply to rounds that were already charged
	if s := b.Ledger.Spent(b.Policy); s.HonestPeers != 0 || s.Epsilon < 4 {
		t.Errorf("spent %+v, want above 4", s)
	}
}
