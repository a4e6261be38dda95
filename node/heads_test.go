package node

import (
	"context"
	"strings"
	"testing"
	"testing/synctest"

	"choir.example/node/internal/fedtest"
	"choir.example/node/internal/nodetest"
	"choir.example/privacy/audit"
	"choir.example/privacy/seal"
	choirv1 "choir.example/proto/choir/v1"
)

// forker is a malicious coordinator that signs and proves whichever log it currently has.
type forker struct {
	choirv1.UnimplementedHeadsServer
	*fedtest.Publisher
	log audit.Log
}

func (f *forker) head() audit.Head {
	h := audit.Head{Cluster: "test", Size: f.log.Size(), Root: f.log.Root()}
	h.Signatures = []audit.Signature{{Signer: "c1",
		Signature: seal.Sign(f.Coordinators["c1"].Key, audit.DomainHead, h.Message())}}
	return h
}

// proof returns a proof of the last record.
func (f *forker) proof() []byte {
	p, _ := f.log.Prove(f.log.Size()-1, f.head())
	return p.Encode()
}

func (f *forker) Prove(
	_ context.Context, req *choirv1.ProveHeadRequest,
) (*choirv1.ProveHeadReply, error) {
	return fedtest.ProveHead(f.log, f.head(), req), nil
}

func TestNodeRefusesTheOtherHistoryAndGoesOnServing(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		p, f := newTestFederation(t, "test"), &forker{Publisher: fedtest.NewPublisher()}
		s := f.Service()
		s.Heads = f
		s.OnRelease = func(*choirv1.ReleaseRequest) (*choirv1.Release, error) {
			return &choirv1.Release{Proof: f.proof()}, nil
		}
		f.Coordinators["c1"] = p.Coordinator("c1", s)
		n := p.follower(f.Publisher, t.TempDir(), "c1")
		n.metrics.observe(n)
		release := func(version uint64) bool {
			f.log = f.log.Append(audit.Encode(f.Add(t, nodetest.Model(t, "toy", 1), version)))
			return n.releases.Apply(t.Context(), fedtest.Ref("toy", version))
		}
		first := release(1)
		early := f.log
		if !first || !release(2) || n.schedule.PauseReason() != "" {
			t.Fatalf("one history: %s", p.Log)
		}

		f.log = early
		if release(3) {
			t.Error("a release of the other history is taken")
		}
		f.log = f.log.Append(audit.Encode(&audit.Order{Action: audit.OrderRecall}))
		if _, err := n.orders.Committed(t.Context(), f.proof()); err == nil ||
			!strings.Contains(err.Error(), "does not extend") {
			t.Errorf("an order of the other history: %v", err)
		}
		serves(t, n, nodetest.Model(t, "toy", 1), 2)
		status, err := n.Status()
		if err != nil || !strings.Contains(status.Fork, "choir node head") || status.HeadRecords != 2 {
			t.Errorf("status: %+v, %v", status, err)
		}
		if !n.pollRequest(nil).Resting ||
			n.worker.Do(t.Context(), p.StatisticsTask(f.Coordinators["c1"], "c1"), nil) ||
			p.Log.Count("task not completed", "choir node head") != 1 {
			t.Error("the node trains")
		}
		if p.Log.Count("the audit log has forked")-p.Log.Count("task not completed") != 1 {
			t.Errorf("the log does not tell of the fork once: %s", p.Log)
		}
		families, err := n.metrics.registry.Gather()
		forked := false
		for _, m := range families {
			forked = forked || m.GetName() == "choir_node_audit_fork" && m.Metric[0].Gauge.GetValue() == 1
		}
		if !forked {
			t.Errorf("no metric tells of the fork: %v", err)
		}
	})
}
