package node

import (
	"context"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"choir.example/internal/testutil/slowline"
	"choir.example/internal/testutil/tier"
	"choir.example/node/internal/fedtest"
	"choir.example/node/internal/identity"
	choirv1 "choir.example/proto/choir/v1"
)

// holding returns a node with a roster.
func (p *testFederation) holding(l *choirv1.RosterLink, tune func(*Config, *Deps)) *Node {
	r := fedtest.DecodedRoster(l.Roster)
	n := p.node(p.T.TempDir(), tune, identity.AddressesOf(r)...)
	if err := n.id.Roster.Advance(r); err != nil {
		p.T.Fatal(err)
	}
	return n
}

// A node that rejects the roster of five coordinators transfers at most 3 MB a day, even on the
// first day, when it retries most often.
func TestNodeThatRefusesARosterIsQuiet(t *testing.T) {
	tier.Costly.Require(t)
	t.Parallel()
	const all, day = "c1 c2 c3 c4 c5", 24 * time.Hour
	for name, x := range map[string]struct {
		known string // coordinators that are still in the node's roster
		links uint64
		age   time.Duration // age of the node's certificate, which is valid for 30 days
	}{
		"a long chain":       {"c1 c2", 10, 0},
		"only strangers":     {"", 1, 0},
		"its renewal is due": {"", 1, 20 * day},
	} {
		synctest.Test(t, func(t *testing.T) {
			p := newTestFederation(t, "test")
			old, now := p.CoordinatorCreds(), p.CoordinatorCreds()
			for name := range strings.FieldsSeq(x.known) {
				now[name] = old[name]
			}
			var chain []*choirv1.RosterLink
			for i := range x.links {
				chain = append(chain, now.Link(9+i, all))
			}
			for name, cred := range now {
				p.ServeRosters(name, &fedtest.RosterServer{Cred: cred, Chain: chain})
			}
			var line slowline.Link
			n := p.holding(old.Link(5, all),
				func(_ *Config, deps *Deps) { deps.Dial = line.WrapDialer(deps.Dial) })
			time.Sleep(x.age)
			ctx, cancel := context.WithTimeout(t.Context(), day)
			defer cancel()
			if err := n.Run(ctx); err != nil {
				t.Fatal(err)
			}
			got := line.Traffic()
			t.Logf("%s: %+v", name, got)
			if got.Up+got.Down > 3e6 || n.member.Err() == nil {
				t.Errorf("%s: want at most 3 MB and a reason; it has %v", name, n.member.Err())
			}
		})
	}
}
