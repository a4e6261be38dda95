package node

import (
	"bytes"
	"context"
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"choir.example/node/internal/fedtest"
	"choir.example/node/internal/nodetest"
	"choir.example/node/internal/storetest"
	"choir.example/node/store"
	"choir.example/privacy/audit"
	"choir.example/privacy/seal"
	choirv1 "choir.example/proto/choir/v1"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// The payload is saved before its first byte is sent. If the node restarts before the response, it
// sends the same bytes, even if its data have changed. It removes the payload only when it has the
// receipt.
func TestSameBytesAfterARestart(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		p, dir := newTestFederation(t, "test"), t.TempDir()
		s := &fedtest.Service{}
		cred := p.Coordinator("c1", s)
		task := p.StatisticsTask(cred, "c1")
		s.OnPoll = func(ctx context.Context, r *choirv1.PollRequest) (*choirv1.PollReply, error) {
			if r.Done.GetJob() == "" {
				return &choirv1.PollReply{Task: task}, nil
			}
			return fedtest.Hold(ctx, r)
		}
		s.OnOutcome = func(*choirv1.OutcomeRequest) (*choirv1.Outcome,
			error) {
			return fedtest.PendingOutcome, nil
		}
		var digests [][32]byte
		answered := make(chan bool, 1)
		s.OnUpload = func(stream choirv1.Nodes_UploadServer) error {
			h, _, err := fedtest.Drain(stream)
			if err != nil {
				return err
			}
			digests = append(digests, [32]byte(h.Update))
			select {
			case <-answered:
				return stream.Send(fedtest.OutcomeReply(fedtest.SignedReceipt(cred, "c1",
					fedtest.ReceiptFor(fedtest.Header("node-01"), [32]byte(h.Update)))))
			default:
				return status.Error(codes.Unavailable, "the leader is gone")
			}
		}
		spoolPath := filepath.Join(dir, "spool", "6a6f62.3.1")
		var sent [][]byte
		run := func(until func(cancel func()) Observer) {
			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()
			n := p.node(dir, func(_ *Config, d *Deps) { d.Observe = until(cancel) }, "c1")
			if n.Store().Schema() == nil {
				if err := n.Store().SetSchema(nodetest.Schema(t)); err != nil {
					t.Fatal(err)
				}
			}
			storetest.Import(t, n.Store(), store.Train, nodetest.CSV(5))
			if err := n.Run(ctx); err != nil {
				t.Fatal(err)
			}
			if err := n.Close(); err != nil {
				t.Fatal(err)
			}
		}
		run(func(cancel func()) Observer {
			return Observer{Sending: func(_ string, _ uint64, _ uint32, payload []byte) {
				if _, err := os.Stat(spoolPath); err != nil {
					t.Errorf("sent before it was kept: %v", err)
				}
				sent = append(sent, payload)
				time.AfterFunc(20*time.Second, cancel) // in virtual time
			}}
		})
		if _, err := os.Stat(spoolPath); err != nil || len(digests) < 5 {
			t.Fatalf("after %d tries without an answer: %v", len(digests), err)
		}
		answered <- true
		run(func(cancel func()) Observer {
			return Observer{
				Sending: func(_ string, _ uint64, _ uint32, payload []byte) { sent = append(sent, payload) },
				Receipt: func(r audit.Receipt, payload []byte) {
					if r.Update != seal.UpdateDigest(payload) {
						t.Error("the receipt is for other bytes")
					}
					time.AfterFunc(time.Second, cancel)
				},
			}
		})
		if len(sent) != 2 || !bytes.Equal(sent[0], sent[1]) {
			t.Errorf("sent %d payloads, which differ", len(sent))
		}
		for _, d := range digests {
			if d != seal.UpdateDigest(sent[0]) {
				t.Error("another update was sent")
			}
		}
		if _, err := os.Stat(spoolPath); !os.IsNotExist(err) {
			t.Errorf("kept although it was answered: %v", err)
		}
	})
}

// A node restarts with an update whose outcome the coordinators cannot give yet, and never receives
// that task again. It still records the outcome, whether or not other tasks follow.
func TestOutcomeIsRequestedAgain(t *testing.T) {
	t.Parallel()
	unknown := status.Error(codes.NotFound, "no record of the round")
	for name, c := range map[string]struct {
		undecided int64 // the number of requests that get no final outcome
		err       error // the response to those requests; nil means "pending"
		nextTask  bool
		wait      time.Duration
	}{
		"pending, then a task": {undecided: 1, nextTask: true, wait: time.Second},
		"pending while idle":   {undecided: 3, wait: time.Hour},
		"coordinator lags":     {undecided: 3, err: unknown, wait: time.Hour},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				p := newTestFederation(t, "test")
				cred := p.Certify(seal.RoleCoordinator, "c1")
				var tasks []*choirv1.Task
				if c.nextTask {
					tasks = append(tasks, p.StatisticsTask(cred, "c1"))
				}
				s := new(fedtest.PollRecorder).Service(tasks...)
				s.OnUpload = func(stream choirv1.Nodes_UploadServer) error {
					h, _, err := fedtest.Drain(stream)
					if err != nil {
						return err
					}
					return stream.Send(fedtest.OutcomeReply(fedtest.SignedReceipt(cred, "c1",
						fedtest.ReceiptFor(fedtest.Header("node-01"), [32]byte(h.Update)))))
				}
				h, payload := fedtest.PayloadAt(2, "node-01")
				var requests atomic.Int64
				s.OnOutcome = func(r *choirv1.OutcomeRequest) (*choirv1.Outcome, error) {
					if requests.Add(1) <= c.undecided {
						return fedtest.PendingOutcome, c.err
					}
					return fedtest.SignedRefusal(cred, "c1", fedtest.RefusalFor(h, [32]byte(r.Update))), nil
				}
				p.Serve("c1", cred, p.Root, s)
				n := p.node(t.TempDir(), nil, "c1")
				if err := n.Store().SetSchema(nodetest.Schema(t)); err != nil {
					t.Fatal(err)
				}
				storetest.Import(t, n.Store(), store.Train, nodetest.CSV(5))
				if err := n.outbox.Spool.Put(h, payload); err != nil {
					t.Fatal(err)
				}
				stop := started(t, n)
				time.Sleep(c.wait) // virtual time
				stop()
				left, err := n.outbox.Spool.Names()
				if err != nil || len(left) > 0 || requests.Load() != c.undecided+1 {
					t.Errorf("spool has %v after %d requests (%v), want nothing after %d",
						left, requests.Load(), err, c.undecided+1)
				}
			})
		})
	}
}
