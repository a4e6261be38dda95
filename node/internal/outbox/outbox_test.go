package outbox

import (
	"testing"
	"time"

	"choir.example/fedavg"
	"choir.example/node/internal/fedtest"
	"choir.example/node/internal/transport"
	"choir.example/privacy/seal"
	choirv1 "choir.example/proto/choir/v1"

	"github.com/prometheus/client_golang/prometheus"
)

// testFederation adds the fixtures of this package to the mock federation.
type testFederation struct{ *fedtest.Federation }

func newTestFederation(t testing.TB, cluster string) *testFederation {
	return &testFederation{fedtest.New(t, cluster)}
}

// discards records the attempts whose state an outbox discards.
type discards []fedavg.Header

func (d *discards) DiscardAttempt(h fedavg.Header) error {
	*d = append(*d, h)
	return nil
}

// outbox opens the outbox of node-01 in a directory. The outbox tries the addresses in the given
// order.
func (p *testFederation) outbox(dir string, addresses ...string) *Outbox {
	id := p.Enrolled(dir, addresses...)
	c := transport.New(id, transport.Options{Log: p.Logger(), Dial: p.Dial, Now: time.Now})
	c.UseOnly(addresses)
	p.T.Cleanup(c.Close)
	o := fedtest.Must(Open(dir, fedtest.Box(p.T, dir), true, Deps{ID: id, Client: c,
		State: &discards{}, Metrics: NewMetrics(prometheus.NewRegistry()), Log: p.Logger(),
		Now: time.Now}))
	p.T.Cleanup(func() { _ = o.Close() })
	return o
}

// delivery returns an outbox, and a payload whose round has a minute left.
func (p *testFederation) delivery(addresses ...string) (*Outbox, Delivery) {
	h := fedtest.Header("node-01")
	return p.outbox(p.T.TempDir(), addresses...), Delivery{
		Task:     &choirv1.Task{Key: &choirv1.RoundKey{Job: h.Job, Round: h.Round, Attempt: h.Attempt}},
		TimeLeft: time.Minute, Header: h,
		Payload: (&fedavg.Payload{Header: h,
			Update: fedavg.Update{Weight: 1, Scalars: make([]int64, 100_000)}}).Encode(),
		To:       []string{fedtest.Must(seal.NewEpochKey(1)).Recipient()},
		Progress: func(_, _ uint64) {},
	}
}
