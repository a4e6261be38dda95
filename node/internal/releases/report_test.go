package releases

import (
	"testing"
	"testing/synctest"

	"choir.example/internal/reasons"
	"choir.example/internal/testutil/tier"
	"choir.example/node/internal/fedtest"
	choirv1 "choir.example/proto/choir/v1"

	"google.golang.org/protobuf/proto"
)

// A node reports that it kept an older release, unless its rows are protected. In that case its
// report and its readiness are the same as for a node without rows, also after a restart.
func TestReportHidesProtectedRows(t *testing.T) {
	tier.Long.Require(t)
	t.Parallel()
	good, bad := fedtest.GoodAndBadModel(t)
	hidden := &choirv1.ModelReport{Model: "toy", Version: 2, VerifiedOnly: true}
	for _, c := range []struct {
		rows    int
		epsilon float64
		want    *choirv1.ModelReport
	}{
		{0, 0, &choirv1.ModelReport{Model: "toy", Version: 2}},
		{200, 0, &choirv1.ModelReport{Model: "toy", Version: 1, Offered: 2,
			Reason: reasons.New(reasons.DoesWorse).Sentence(),
			Cause:  &choirv1.Reason{Code: string(reasons.DoesWorse)}}},
		{0, 8, hidden}, {200, 8, hidden},
	} {
		synctest.Test(t, func(t *testing.T) {
			s := newShop(t, c.rows, good)
			s.Add(t, bad, 2)
			for _, restarted := range []bool{false, true} {
				n := s.start(false)
				n.Trainer.Policy.Epsilon = c.epsilon
				if !restarted {
					s.offer(t, n, 2)
				}
				if r := n.ModelReports(false); n.Err() != nil || !proto.Equal(r[0], c.want) {
					t.Errorf("%d rows, epsilon %v, restarted %v: %v", c.rows, c.epsilon, restarted, r)
				}
				_ = n.Close()
			}
		})
	}
}

// offer notifies a node of a release and lets it try to install that release.
func (s *shop) offer(t *testing.T, n *testNode, version uint64) {
	n.offers.update(nil, &choirv1.PollReply{Releases: []*choirv1.ReleaseRef{fedtest.Ref("toy",
		version)}}, 1)
	n.followNext(t.Context())
}
