package transport

import (
	"context"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"choir.example/internal/rpc"
	"choir.example/node/internal/fedtest"
	choirv1 "choir.example/proto/choir/v1"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// If a coordinator asks a node to wait, the node stays with it on the same connection.
func TestBusyCoordinatorIsWaitedFor(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		p, s, tries := newTestFederation(t, "test"), &fedtest.Service{}, 0
		cred := p.Coordinator("c1", s)
		p.Coordinator("c2", &fedtest.Service{})
		s.OnUpload = func(stream choirv1.Nodes_UploadServer) error {
			if tries++; tries < 4 {
				return rpc.RetryAfterError(10*time.Second, "busy")
			}
			h, _, _ := fedtest.Drain(stream)
			for range 10 {
				time.Sleep(3 * time.Second)
				_ = stream.Send(&choirv1.UploadReply{Body: &choirv1.UploadReply_Wait{Wait: true}})
			}
			return stream.Send(fedtest.OutcomeReply(fedtest.SignedReceipt(cred, "c1",
				fedtest.ReceiptFor(fedtest.Header("node-01"), [32]byte(h.Update)))))
		}
		c := p.client("c1", "c2")
		began := time.Now()
		err := c.Deliver(t.Context(), sealedUpload(t, c), wantReceipt)
		if links := c.links; err != nil || tries != 4 || time.Since(began) < 45*time.Second ||
			len(links) != 1 || links["c1"].dials.Load() != 1 {
			t.Errorf("%v after %d tries and %v, with links %v", err, tries, time.Since(began), links)
		}
	})
}

// Nodes that fail at the same time retry with jitter and increasing backoff.
func TestRetriesBackOffWithJitter(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		p, last := newTestFederation(t, "test"), map[time.Duration]bool{}
		for i := range 10 {
			c, began := New(p.Identity(fmt.Sprint("n", i), "c1"), p.options()), time.Now()
			ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
			var tries []time.Duration
			_ = c.retry(ctx, &route{}, func(context.Context, *link) error {
				tries = append(tries, time.Since(began))
				return status.Error(codes.Unavailable, "away")
			})
			cancel()
			c.Close()
			last[tries[10]] = true
			if tries[1] > 2*MinBackoff || len(tries) < 100 || len(tries) > 200 {
				t.Errorf("%d tries in an hour, the second after %v", len(tries), tries[1])
			}
		}
		if len(last) != 10 {
			t.Errorf("tenth tries at %v", last)
		}
	})
}
