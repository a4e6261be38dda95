package node

import (
	"testing"
	"testing/synctest"
	"time"

	"choir.example/node/internal/fedtest"
	"choir.example/node/internal/nodetest"
	choirv1 "choir.example/proto/choir/v1"

	"google.golang.org/protobuf/proto"
)

// offer lets a node hear of a release and try it.
func (s *shop) offer(t *testing.T, n *Node, version uint64) {
	n.offers.take(nil, &choirv1.PollReply{Releases: []*choirv1.ReleaseRef{fedtest.Ref("toy", version)}}, 1)
	n.followNext(t.Context())
}

// A node says that it kept an older release, unless its rows are protected. Then its report and its
// readiness are those of a node without rows, also after a restart.
func TestReportHidesProtectedRows(t *testing.T) {
	good, bad := fedtest.GoodAndBadModel(t)
	hidden := &choirv1.ModelReport{Model: "toy", Version: 2, VerifiedOnly: true}
	for _, c := range []struct {
		rows    int
		epsilon float64
		want    *choirv1.ModelReport
	}{
		{0, 0, &choirv1.ModelReport{Model: "toy", Version: 2}},
		{200, 0, &choirv1.ModelReport{Model: "toy", Version: 1, Offered: 2, Reason: worseReason}},
		{0, 8, hidden}, {200, 8, hidden},
	} {
		synctest.Test(t, func(t *testing.T) {
			s := newShop(t, c.rows, good)
			s.Add(t, bad, 2)
			for _, restarted := range []bool{false, true} {
				n := s.start(false)
				n.trainer.policy.Epsilon = c.epsilon
				if !restarted {
					s.offer(t, n, 2)
				}
				if r := n.report(); r.Trouble != "" || !proto.Equal(r.Models[0], c.want) {
					t.Errorf("%d rows, epsilon %v, restarted %v: %v", c.rows, c.epsilon, restarted, r)
				}
				_ = n.Close()
			}
		})
	}
}

// A node that cannot take a release is not ready and serves the old one, until the offer is withdrawn.
func TestNotReadyWithoutReleases(t *testing.T) {
	good, _ := fedtest.GoodAndBadModel(t)
	synctest.Test(t, func(t *testing.T) {
		s := newShop(t, 0, good)
		n := s.start(false)
		fedtest.Must(n.client.Poll(t.Context(), &choirv1.PollRequest{}))
		for range 2 {
			if err := n.ready(); err != nil {
				t.Errorf("before a second failure: %v", err)
			}
			s.offer(t, n, 2) // which nobody can prove
			time.Sleep(time.Minute)
			n.offers.next(func() {})
		}
		nodetest.WantError(t, n.ready(), "cannot take releases: release 2 of toy")
		serves(t, n, good, 1)
		n.hear(t.Context(), n.request(nil), &choirv1.PollReply{})
		if n.ready() != nil {
			t.Error(n.ready())
		}
	})
}
