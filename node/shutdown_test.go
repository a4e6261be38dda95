package node

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"choir.example/node/internal/fedtest"
	"choir.example/node/internal/nodetest"
	"choir.example/node/internal/storetest"
	"choir.example/node/internal/transport"
	"choir.example/node/store"
	choirv1 "choir.example/proto/choir/v1"
)

// A stopping node notifies the coordinators and declines its current task. The update stays in the
// spool.
func TestGoodbye(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		p, heard := newTestFederation(t, "test"), &fedtest.PollRecorder{}
		cred := p.Certify("coordinator", "c1")
		task := p.StatisticsTask(cred, "c1")
		s := heard.Service(task)
		s.OnUpload = func(stream choirv1.Nodes_UploadServer) error { <-stream.Context().Done(); return nil }
		p.Serve("c1", cred, p.Root, s)
		n := p.node(t.TempDir(), nil, "c1")
		if err := n.Store().SetSchema(nodetest.Schema(t)); err != nil {
			t.Fatal(err)
		}
		storetest.Import(t, n.Store(), store.Train, nodetest.CSV(5))
		stop := started(t, n)
		time.Sleep(time.Second) // virtual time; lets the upload start
		stop()
		if all := heard.All(); len(all) != 3 || all[0].Leaving || all[1].Working == nil {
			t.Fatalf("polled %v", all)
		}
		last := heard.Last()
		if !last.Leaving || last.WaitMs != 0 || len(last.Declined) != 1 ||
			last.Declined[0].Reason != stoppedReason || last.Declined[0].Key.Round != 3 {
			t.Errorf("its last poll was %v", last)
		}
		if kept, err := n.outbox.Spool.Get(fedtest.Header("node-01")); kept == nil || err != nil {
			t.Errorf("the update is gone: %v", err)
		}
	})
}

// Unresponsive coordinators delay a stopping node by at most half a second.
func TestGoodbyeIsShort(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		second bool // whether the second coordinator responds
		want   time.Duration
	}{"the second hears it": {true, transport.GoodbyeTimeout},
		"nobody does": {false, 2 * transport.GoodbyeTimeout}} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				p := newTestFederation(t, "test")
				var heard atomic.Int64
				silent := func(answers bool) *fedtest.Service {
					return &fedtest.Service{OnPoll: func(ctx context.Context,
						r *choirv1.PollRequest) (*choirv1.PollReply,
						error) {
						if !r.Leaving {
							return fedtest.Hold(ctx, r)
						}
						heard.Add(1)
						if !answers {
							<-ctx.Done()
							return nil, ctx.Err() // a reply could reach the node before it notices the timeout
						}
						return &choirv1.PollReply{}, nil
					}}
				}
				p.Coordinator("c1", silent(false))
				p.Coordinator("c2", silent(c.second))
				p.Coordinator("c3", silent(false))
				stop := started(t, p.node(t.TempDir(), nil, "c1", "c2", "c3"))
				time.Sleep(time.Minute)
				start := time.Now()
				stop()
				if took := time.Since(start); took != c.want || heard.Load() != 2 {
					t.Errorf("it took %v and told %d coordinators, want %v and two", took, heard.Load(), c.want)
				}
			})
		})
	}
}
