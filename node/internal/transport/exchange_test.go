package transport

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"choir.example/internal/testutil/slowline"
	"choir.example/node/internal/fedtest"
	choirv1 "choir.example/proto/choir/v1"
)

// echo is a mock coordinator that responds to an exchange with a message of the maximum size.
type echo struct {
	choirv1.UnimplementedMaskingServer
	after time.Duration
	calls chan struct{}
}

func (e *echo) Exchange(
	ctx context.Context, r *choirv1.ExchangeRequest,
) (*choirv1.ExchangeReply, error) {
	e.calls <- struct{}{}
	select {
	case <-time.After(e.after):
	case <-ctx.Done():
	}
	return &choirv1.ExchangeReply{Step: r.Step + 1, Question: make([]byte, 24_000)}, nil
}

func TestExchangeOnTheLine(t *testing.T) {
	t.Parallel()
	exchange := func(t *testing.T, c *Client) time.Duration {
		began := time.Now()
		req := &choirv1.ExchangeRequest{Step: choirv1.Step_STEP_SHARES, Message: make([]byte, 12_000)}
		fedtest.Must(c.Exchange(t.Context(), req, 20*time.Second))
		return time.Since(began)
	}
	coordinators := func(t *testing.T, first, second time.Duration) (*testFederation, chan struct{}) {
		p, calls := newTestFederation(t, "test"), make(chan struct{}, 100)
		p.Coordinator("c1", &fedtest.Service{Masking: &echo{after: first, calls: calls}})
		p.Coordinator("c2", &fedtest.Service{Masking: &echo{after: second, calls: calls}})
		return p, calls
	}
	synctest.Test(t, func(t *testing.T) { // the first coordinator freezes during the call
		p, calls := coordinators(t, time.Hour, 0)
		c := p.client("c1", "c2")
		h := c.halts("c1")
		go func() {
			<-calls
			h.Stopped.Store(true)
		}()
		if took := exchange(t, c); took > 2*time.Second {
			t.Errorf("it moved on after %v", took)
		}
	})
	for _, rate := range []int{64, 32} {
		synctest.Test(t, func(t *testing.T) {
			p, calls := coordinators(t, 10*time.Second, 10*time.Second)
			var line slowline.Link
			line.Set(slowline.Shape{Up: rate, Down: rate, RoundTrip: 300 * time.Millisecond})
			deps := p.options()
			deps.Dial = line.WrapDialer(deps.Dial)
			c := New(p.Identity("a", "c1", "c2"), deps)
			defer line.Cut(0)
			defer c.Close()
			took, minimum := exchange(t, c), 10*time.Second+slowline.TransferTime(36_000, rate)
			sent := line.Traffic().Up
			if len(calls) != 1 || took > minimum+5*time.Second {
				t.Errorf("%d kbit/s: %d calls, %d bytes up, %v", rate, len(calls), sent, took)
			}
		})
	}
}
