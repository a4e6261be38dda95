package transport

import (
	"bytes"
	"context"
	"testing"
	"testing/synctest"
	"time"

	"choir.example/internal/encoding/blob"
	"choir.example/node/internal/fedtest"
	choirv1 "choir.example/proto/choir/v1"
)

// If a coordinator stops responding during any call, the node switches to the next one within two
// seconds.
func TestSilentCoordinatorIsLeft(t *testing.T) {
	t.Parallel()
	body := bytes.Repeat([]byte("model"), 100_000)
	id := blob.ID(body)
	never := func(ctx context.Context) { <-ctx.Done() }
	for name, call := range map[string]func(t *testing.T, p *testFederation, c *Client,
		halt *fedtest.Halt) error{
		"outcome": func(t *testing.T, p *testFederation, c *Client, halt *fedtest.Halt) error {
			c.path.recordRoundTrip(0) // as if measured during an earlier call
			halt.Stopped.Store(true)
			return c.GetOutcome(t.Context(), &choirv1.RoundKey{Job: "job"}, [32]byte{1}, wantReceipt)
		},
		"blob": func(t *testing.T, p *testFederation, c *Client, halt *fedtest.Halt) error {
			got, err := c.Fetch(t.Context(), &Download{ID: id[:]})
			if !bytes.Equal(got, body) {
				t.Error("another blob")
			}
			return err
		},
		"upload": func(t *testing.T, p *testFederation, c *Client, _ *fedtest.Halt) error {
			return c.Deliver(t.Context(), sealedUpload(t, c), wantReceipt)
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				p := newTestFederation(t, "test")
				var halt *fedtest.Halt
				p.Coordinator("c1", &fedtest.Service{
					OnBlob: func(_ *choirv1.BlobRequest, stream choirv1.Nodes_GetBlobServer) error {
						_ = stream.Send(&choirv1.BlobChunk{Data: body[:10], Total: uint64(len(body))})
						halt.Stopped.Store(true)
						never(stream.Context())
						return nil
					},
					OnUpload: func(stream choirv1.Nodes_UploadServer) error {
						_, _, err := fedtest.Drain(stream)
						time.Sleep(time.Millisecond) // virtual time; lets the last acknowledgement arrive
						halt.Stopped.Store(true)
						never(stream.Context())
						return err
					},
				})
				s := &fedtest.Service{OnBlob: fedtest.Chunks(uint64(len(body)), body)}
				cred := p.Coordinator("c2", s)
				s.OnOutcome = func(r *choirv1.OutcomeRequest) (*choirv1.Outcome, error) {
					return fedtest.SignedReceipt(cred, "c2",
						fedtest.ReceiptFor(fedtest.Header("node-01"), [32]byte(r.Update))), nil
				}
				s.OnUpload = func(stream choirv1.Nodes_UploadServer) error {
					h, _, err := fedtest.Drain(stream)
					if err != nil {
						return err
					}
					return stream.Send(fedtest.OutcomeReply(fedtest.SignedReceipt(cred, "c2",
						fedtest.ReceiptFor(fedtest.Header("node-01"), [32]byte(h.Update)))))
				}
				c := p.client("c1", "c2")
				halt = c.halts("c1")
				start := time.Now()
				if err := call(t, p, c, halt); err != nil {
					t.Fatal(err)
				}
				if took := time.Since(start); took < quietTimeout || took > 2*time.Second {
					t.Errorf("it took %v", took)
				}
			})
		})
	}
}

// A slow coordinator or network does not count as unresponsive: data keeps arriving, even if the
// response is late.
func TestSlowIsNotSilent(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		p, body := newTestFederation(t, "test"), bytes.Repeat([]byte("x"), 10)
		id, calls := blob.ID(body), 0
		p.Coordinator("c1", &fedtest.Service{
			OnEnded: func(*choirv1.MembershipRequest) bool { time.Sleep(2 * ResponseTimeout); return false },
			OnBlob: func(_ *choirv1.BlobRequest, stream choirv1.Nodes_GetBlobServer) error {
				calls++
				for i := range body {
					time.Sleep(quietTimeout + ResponseTimeout/2)
					if err := stream.Send(&choirv1.BlobChunk{Data: body[i : i+1], Total: 10}); err != nil {
						return err
					}
				}
				return nil
			},
		})
		if got, err := p.client("c1").Fetch(t.Context(), &Download{ID: id[:]}); err != nil ||
			!bytes.Equal(got, body) ||
			calls != 1 {
			t.Errorf("%q after %d calls, %v", got, calls, err)
		}
		time.Sleep(2 * ResponseTimeout) // let the last outstanding request finish
	})
}
