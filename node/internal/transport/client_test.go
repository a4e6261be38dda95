package transport

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"choir.example/node/internal/fedtest"
	"choir.example/node/internal/identity"
	"choir.example/privacy/seal"
	choirv1 "choir.example/proto/choir/v1"
)

// testFederation adds the fixtures of this package to the mock federation.
type testFederation struct{ *fedtest.Federation }

func newTestFederation(t testing.TB, cluster string) *testFederation {
	return &testFederation{fedtest.New(t, cluster)}
}

// client returns a client of an enrolled node, which tries the addresses in this order.
func (p *testFederation) client(addresses ...string) *Client {
	c := New(p.Identity("node-01", addresses...), p.options())
	c.addresses = slices.Clone(addresses)
	p.T.Cleanup(c.Close)
	return c
}

func (p *testFederation) options() Options {
	return Options{Log: p.Logger(), Dial: p.Dial, Now: time.Now}
}

// halts lets a test stop the coordinator at an address, as seen by one client.
func (c *Client) halts(address string) *fedtest.Halt {
	h := &fedtest.Halt{}
	c.dial = h.Over(c.dial, address)
	return h
}

// sealedUpload returns an upload of about 100 kB for a new recipient.
func sealedUpload(t *testing.T, c *Client) *Upload {
	t.Helper()
	u := &Upload{Key: &choirv1.RoundKey{Job: "job", Round: 3, Attempt: 1},
		To: []string{fedtest.Must(seal.NewEpochKey(1)).Recipient()}, Progress: func(_, _ uint64) {}}
	if err := u.Seal(make([]byte, 100_000), c.id.Key); err != nil {
		t.Fatal(err)
	}
	return u
}

func wantReceipt(out *choirv1.Outcome) error {
	if out.GetReceipt() == nil {
		return errors.New("the outcome is no receipt")
	}
	return nil
}

// The coordinators' recommendations change the order of addresses. The token's addresses are kept,
// and neither the list nor the number of connections grows without limit.
func TestRecommendationsKeepTheTokensAddresses(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		p := newTestFederation(t, "test")
		for _, name := range []string{"c1", "c2"} {
			p.Coordinator(name,
				&fedtest.Service{OnPoll: func(context.Context, *choirv1.PollRequest) (*choirv1.PollReply,
					error) {
					return &choirv1.PollReply{}, nil
				}})
		}
		c := p.client("c1")
		poll := func() {
			if _, err := c.Poll(t.Context(), &choirv1.PollRequest{}); err != nil {
				t.Fatal(err)
			}
		}
		advise := func(addresses ...string) {
			var a []*choirv1.UploadAddress
			for _, x := range addresses {
				a = append(a, &choirv1.UploadAddress{Address: x})
			}
			c.PreferAdvised(a)
		}
		advise("c2", "", "c2")
		if !slices.Equal(c.addresses, []string{"c2", "c1"}) {
			t.Errorf("addresses are %q", c.addresses)
		}
		poll()
		advise("nowhere")
		if !slices.Equal(c.addresses, []string{"nowhere", "c1"}) || len(c.links) != 0 {
			t.Errorf("addresses are %q, with %d connections", c.addresses, len(c.links))
		}
		poll() // eventually reaches c1
		advise()
		if len(c.addresses) != 2 {
			t.Errorf("no advice made %q", c.addresses)
		}
		var many []string
		for i := range 1000 {
			many = append(many, fmt.Sprint("c", i))
		}
		advise(many...)
		if len(c.addresses) != identity.MaxAddresses || !slices.Contains(c.addresses, "c1") {
			t.Errorf("%d addresses", len(c.addresses))
		}
	})
}

// A reply above the maximum size is an error and uses no memory.
func TestHugePollReplyIsRefused(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		p := newTestFederation(t, "test")
		p.Coordinator("c1",
			&fedtest.Service{OnPoll: func(context.Context, *choirv1.PollRequest) (*choirv1.PollReply,
				error) {
				return &choirv1.PollReply{Head: make([]byte, 5<<20)}, nil
			}})
		p.Coordinator("c2",
			&fedtest.Service{OnPoll: func(context.Context, *choirv1.PollRequest) (*choirv1.PollReply,
				error) {
				return &choirv1.PollReply{ComeBackMs: 7}, nil
			}})
		reply, err := p.client("c1", "c2").Poll(t.Context(), &choirv1.PollRequest{})
		if err != nil || reply.ComeBackMs != 7 {
			t.Fatalf("%v, %v", reply, err)
		}
	})
}

// A call ends with its context, even if no coordinator can be reached.
func TestCallsEndWithTheirContext(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		p := newTestFederation(t, "test")
		ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
		defer cancel()
		_, err := p.client("c1", "c2", "c3").Poll(ctx, &choirv1.PollRequest{WaitMs: 1000})
		if err == nil || ctx.Err() == nil {
			t.Errorf("ended by %v", err)
		}
		if p.Log.Count("level=WARN") != 1 {
			t.Errorf("%d warnings in an hour", p.Log.Count("level=WARN"))
		}
		if n := p.Log.Count("level=DEBUG"); n > 3*3600/2+100 {
			t.Errorf("%d tries in an hour", n)
		}
	})
}
