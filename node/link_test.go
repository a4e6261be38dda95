package node

import (
	"bytes"
	"context"
	"net"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"choir.example/internal/canon/blob"
	"choir.example/privacy/seal"
	choirv1 "choir.example/proto/choir/v1"
)

// halt simulates a coordinator stopped by SIGSTOP: connections exist and can be made, but no data
// arrives.
type halt struct{ stopped atomic.Bool }

// haltedConn is a connection to such a coordinator.
type haltedConn struct {
	net.Conn
	of     *halt
	closed chan struct{}
	close  func() error
}

func (c *haltedConn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	if c.of.stopped.Load() {
		<-c.closed
		return 0, net.ErrClosed
	}
	return n, err
}

func (c *haltedConn) Close() error { return c.close() }

// halts lets a test stop the coordinator at an address, as seen by one client.
func (c *client) halts(address string) *halt {
	h, dial := &halt{}, c.dial
	c.dial = func(ctx context.Context, to string) (net.Conn, error) {
		conn, err := dial(ctx, to)
		if err != nil || to != address {
			return conn, err
		}
		closed := make(chan struct{})
		return &haltedConn{conn, h, closed,
			sync.OnceValue(func() error { close(closed); return conn.Close() })}, nil
	}
	return h
}

// After a task, a node checks every second whether the polled coordinator is alive, and leaves it
// within two seconds if not. Later it sends nothing.
func TestEagerNodeLeavesASilentCoordinator(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p, one, two := newTestFederation(t, "test"), &polls{later: make(chan *choirv1.Task)}, &polls{}
		var asked atomic.Int64
		cred := p.certify("coordinator", "c1")
		s := one.service(p.statisticsTask(cred, "c1"))
		s.ended = func(r *choirv1.MembershipRequest) bool { asked.Add(1); return false }
		p.serve("c1", cred, p.root, s)
		p.coordinator("c2", two.service())
		n := p.node(t.TempDir(), nil, "c1", "c2")
		halt := n.client.halts("c1")
		defer started(t, n)()
		time.Sleep(eagerTime + time.Second)
		if got := asked.Load(); got < 25 || got > 30 {
			t.Errorf("it asked %d times in half a minute", got)
		}
		time.Sleep(10 * time.Minute)
		if got := asked.Load(); got > 30 {
			t.Errorf("without work it asked %d times", got)
		}
		again := p.statisticsTask(cred, "c1")
		again.Key.Attempt = 2
		one.later <- again
		time.Sleep(5 * time.Second)
		halt.stopped.Store(true)
		time.Sleep(2 * time.Second)
		if len(two.all()) == 0 {
			t.Error("after two seconds it is still with the coordinator that says nothing")
		}
		// Half a minute later it looks whether the first is back, without waiting for work there.
		before, heard := len(two.all()), len(one.all())
		halt.stopped.Store(false)
		time.Sleep(failureMemory + n.cfg.Poll + 2*time.Second)
		if later := one.all()[heard:]; len(later) == 0 || later[0].WaitMs != 0 {
			t.Errorf("it does not look at once whether the one that failed is back: %v", later)
		}
		if len(two.all()) <= before {
			t.Error("it does not come back to the one that answers")
		}
	})
}

// If a coordinator falls silent during any call, the node asks the next one within two seconds.
func TestSilentCoordinatorIsLeft(t *testing.T) {
	body := bytes.Repeat([]byte("model"), 100_000)
	id := blob.ID(body)
	never := func(ctx context.Context) { <-ctx.Done() }
	for name, call := range map[string]func(t *testing.T, p *testFederation, n *Node,
		halt *halt) error{
		"outcome": func(t *testing.T, p *testFederation, n *Node, halt *halt) error {
			n.client.line.noteRoundTrip(0) // as at an earlier call
			halt.stopped.Store(true)
			_, err := n.settle(t.Context(), header("node-01"), []byte("payload"))
			return err
		},
		"blob": func(t *testing.T, p *testFederation, n *Node, halt *halt) error {
			got, err := n.client.fetch(t.Context(), &download{id: id[:]})
			if !bytes.Equal(got, body) {
				t.Error("another blob")
			}
			return err
		},
		"upload": func(t *testing.T, p *testFederation, n *Node, _ *halt) error {
			epoch, err := seal.NewEpochKey(1)
			if err != nil {
				return err
			}
			h, payload := payloadAt(3, "node-01")
			task := &choirv1.Task{Key: &choirv1.RoundKey{Job: h.Job, Round: h.Round, Attempt: h.Attempt},
				RemainingMs: 60_000}
			_, err = n.deliver(t.Context(), task, h, payload, []string{epoch.Recipient()})
			return err
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				p := newTestFederation(t, "test")
				var halt *halt
				p.coordinator("c1", &service{
					blob: func(_ *choirv1.BlobRequest, stream choirv1.Nodes_GetBlobServer) error {
						_ = stream.Send(&choirv1.BlobChunk{Data: body[:10], Total: uint64(len(body))})
						halt.stopped.Store(true)
						never(stream.Context())
						return nil
					},
					upload: func(stream choirv1.Nodes_UploadServer) error {
						_, _, err := drain(stream)
						time.Sleep(time.Millisecond) // of the bubble: the last acknowledgement arrives
						halt.stopped.Store(true)
						never(stream.Context())
						return err
					},
				})
				s := &service{blob: blobs(uint64(len(body)), body)}
				cred := p.coordinator("c2", s)
				s.outcome = func(r *choirv1.OutcomeRequest) (*choirv1.Outcome, error) {
					return signedReceipt(cred, "c2", receiptFor(header("node-01"), [32]byte(r.Update))), nil
				}
				s.upload = func(stream choirv1.Nodes_UploadServer) error {
					h, _, err := drain(stream)
					if err != nil {
						return err
					}
					return stream.Send(answerWith(signedReceipt(cred, "c2",
						receiptFor(header("node-01"), [32]byte(h.Update)))))
				}
				n := p.node(t.TempDir(), nil, "c1", "c2")
				halt = n.client.halts("c1")
				start := time.Now()
				if err := call(t, p, n, halt); err != nil {
					t.Fatal(err)
				}
				if took := time.Since(start); took < quiet || took > 2*time.Second {
					t.Errorf("it took %v", took)
				}
			})
		})
	}
}

// A slow coordinator or network is not silent: data arrives, even if the answer is late.
func TestSlowIsNotSilent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p, body := newTestFederation(t, "test"), bytes.Repeat([]byte("x"), 10)
		id, calls := blob.ID(body), 0
		p.coordinator("c1", &service{
			ended: func(*choirv1.MembershipRequest) bool { time.Sleep(2 * answerTimeout); return false },
			blob: func(_ *choirv1.BlobRequest, stream choirv1.Nodes_GetBlobServer) error {
				calls++
				for i := range body {
					time.Sleep(quiet + answerTimeout/2)
					if err := stream.Send(&choirv1.BlobChunk{Data: body[i : i+1], Total: 10}); err != nil {
						return err
					}
				}
				return nil
			},
		})
		if got, err := p.client("c1").fetch(t.Context(), &download{id: id[:]}); err != nil || !bytes.Equal(got, body) ||
			calls != 1 {
			t.Errorf("%q after %d calls, %v", got, calls, err)
		}
		time.Sleep(2 * answerTimeout) // the last question is answered
	})
}
