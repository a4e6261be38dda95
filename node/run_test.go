package node

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"choir.example/node/internal/fedtest"
	"choir.example/node/internal/nodetest"
	"choir.example/node/internal/storetest"
	"choir.example/node/store"
	choirv1 "choir.example/proto/choir/v1"
)

// Whatever a coordinator replies, and however quickly, the node neither busy-loops nor stops, and
// still completes valid tasks.
func TestRunSurvivesBadReplies(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		p, dir := newTestFederation(t, "test"), t.TempDir()
		s := fedtest.NewPublisher().Service()
		cred := p.Coordinator("c1", s)
		polls, sent := 0, 0
		good := p.StatisticsTask(cred, "c1")
		replies := []func() *choirv1.PollReply{
			func() *choirv1.PollReply { return &choirv1.PollReply{} },
			func() *choirv1.PollReply { return &choirv1.PollReply{Task: &choirv1.Task{}} },
			func() *choirv1.PollReply {
				return &choirv1.PollReply{Task: &choirv1.Task{Key: good.Key, Job: &choirv1.JobSpec{}}}
			},
			func() *choirv1.PollReply {
				bad := p.StatisticsTask(cred, "c1")
				bad.Job.WeightCap = -1
				return &choirv1.PollReply{Task: bad}
			},
			func() *choirv1.PollReply {
				bad := p.StatisticsTask(cred, "c1")
				bad.Keys[0].Signature[0] ^= 1
				return &choirv1.PollReply{Task: bad}
			},
			func() *choirv1.PollReply { return &choirv1.PollReply{ComeBackMs: 1 << 60, Head: []byte("x")} },
			func() *choirv1.PollReply {
				return &choirv1.PollReply{Addresses: []*choirv1.UploadAddress{{Address: "nowhere"}}}
			},
		}
		s.OnPoll = func(context.Context, *choirv1.PollRequest) (*choirv1.PollReply, error) {
			if polls++; polls%len(replies) == 0 {
				return &choirv1.PollReply{Task: good}, nil
			}
			return replies[polls%len(replies)](), nil
		}
		s.OnUpload = func(stream choirv1.Nodes_UploadServer) error {
			h, _, err := fedtest.Drain(stream)
			if err != nil {
				return err
			}
			sent++
			return stream.Send(fedtest.OutcomeReply(fedtest.SignedReceipt(cred, "c1",
				fedtest.ReceiptFor(fedtest.Header("node-01"), [32]byte(h.Update)))))
		}
		n := p.node(dir, nil, "c1")
		if err := n.Store().SetSchema(nodetest.Schema(t)); err != nil {
			t.Fatal(err)
		}
		storetest.Import(t, n.Store(), store.Train, nodetest.CSV(5))
		ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
		defer cancel()
		if err := n.Run(ctx); err != nil {
			t.Fatal(err)
		}
		if polls < 50 || polls > 5*60*20 {
			t.Errorf("%d polls in five minutes", polls)
		}
		if sent < 5 {
			t.Errorf("%d good tasks were done", sent)
		}
		for _, text := range []string{"from federation", "weight_cap is -1", "epoch key of c1"} {
			if p.Log.Count("level=WARN", "task not completed", text) == 0 {
				t.Errorf("the log does not say %q", text)
			}
		}
		if names, err := n.outbox.Spool.Names(); len(names) != 0 || err != nil {
			t.Errorf("%q are left in the spool, %v", names, err)
		}
	})
}

// A node without a prediction server is offered each release once. After that its polls wait for
// work again, so that rounds do not start with a delay.
func TestReleasesArePassedWithoutAServer(t *testing.T) {
	t.Parallel()
	n := newTestFederation(t, "test").node(t.TempDir(), nil, "c1")
	for _, version := range []uint64{1, 2} {
		n.handlePollReply(t.Context(), n.pollRequest(nil),
			&choirv1.PollReply{Releases: []*choirv1.ReleaseRef{fedtest.Ref("toy", version)}})
		if n.pollRequest(nil).Versions["toy"] != version {
			t.Errorf("release %d: the next poll says %v", version, n.pollRequest(nil).Versions)
		}
	}
}
