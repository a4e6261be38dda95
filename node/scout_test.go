package node

import (
	"context"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"choir.example/internal/testutil/slow"
	"choir.example/internal/testutil/slowline"
	"choir.example/privacy/audit"
	"choir.example/privacy/seal"
	choirv1 "choir.example/proto/choir/v1"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/test/bufconn"
)

// witness is a coordinator that shows a chain of rosters and tells the time.
type witness struct {
	choirv1.UnimplementedRostersServer
	cred       *seal.Credential
	chain      []*choirv1.RosterLink
	off        time.Duration // error of its clock
	otherNonce bool
}

func (w *witness) CatchUp(
	_ context.Context, req *choirv1.CatchUpRequest,
) (*choirv1.CatchUpReply, error) {
	if w.otherNonce {
		req.Nonce[0]++
	}
	now := time.Now().Add(w.off).UnixMilli()
	return &choirv1.CatchUpReply{Chain: w.chain, TimeMs: now,
		TimeSignature: seal.SignTime(w.cred.Key, req.Nonce, now)}, nil
}

func (w *witness) poll(ctx context.Context, req *choirv1.PollRequest) (*choirv1.PollReply, error) {
	last := w.chain[len(w.chain)-1].Roster
	if decodedRoster(last).Version > req.Roster {
		return &choirv1.PollReply{Roster: last}, nil
	}
	return hold(ctx, req)
}

func (p *testFederation) witness(address string, w *witness) {
	config := seal.ServerTLS(w.cred, seal.LineageFrom(p.root.Certificate()), time.Now, []string{"h2"},
		func(seal.Identity) error { return nil })
	server, l := grpc.NewServer(grpc.Creds(credentials.NewTLS(config))), bufconn.Listen(1<<16)
	choirv1.RegisterRostersServer(server, w)
	choirv1.RegisterNodesServer(server, &service{poll: w.poll})
	p.wire[address] = l
	go func() { _ = server.Serve(l) }()
	p.t.Cleanup(server.Stop)
}

// crew has credentials of coordinators, by name.
type crew map[string]*seal.Credential

func (p *testFederation) crew() crew {
	c := crew{}
	for name := range strings.FieldsSeq("c1 c2 c3 c4 c5") {
		c[name] = p.certify(seal.RoleCoordinator, name)
	}
	return c
}

// link returns a roster that all its members have signed.
func (c crew) link(version uint64, members string) *choirv1.RosterLink {
	some := crew{}
	for name := range strings.FieldsSeq(members) {
		some[name] = c[name]
	}
	return &choirv1.RosterLink{Roster: rosterOf(version, some, strings.Fields(members)...)}
}

func decodedRoster(b []byte) audit.Roster {
	r, err := audit.DecodeRoster(b)
	if err != nil {
		panic(err)
	}
	return r
}

// holding returns a node with a roster.
func (p *testFederation) holding(l *choirv1.RosterLink, tune func(*Config, *Deps)) *Node {
	r := decodedRoster(l.Roster)
	n := p.node(p.t.TempDir(), tune, addressesOf(r)...)
	if err := n.id.roster.advance(r); err != nil {
		p.t.Fatal(err)
	}
	return n
}

func TestChainNeedsMajoritiesAndAValidEnd(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newTestFederation(t, "test")
		old := p.crew()
		time.Sleep(40 * 24 * time.Hour) // their certificates expire
		c := p.crew()
		c["c1"], c["c2"] = old["c1"], old["c2"]
		type chain = []*choirv1.RosterLink
		resigned := func(l, from *choirv1.RosterLink, name string) *choirv1.RosterLink {
			l.Resignation = decodedRoster(from.Roster).Resign(c[name].Key)
			return l
		}
		held, three, two := c.link(5, "c1 c2"), c.link(6, "c1 c2 c3"), c.link(7, "c2 c3")
		for name, x := range map[string]struct {
			chain  chain
			pinned *choirv1.RosterLink
			want   uint64
		}{
			"over expired links": {chain{three, two, resigned(c.link(8, "c3"), two, "c2")}, nil, 8},
			"a link is missing":  {chain{two, resigned(c.link(8, "c3"), two, "c2")}, nil, 5},
			"no resignation":     {chain{three, two, c.link(8, "c3")}, nil, 5},
			"an earlier one":     {chain{three, two, resigned(c.link(8, "c3"), three, "c2")}, nil, 5},
			"one for less":       {chain{three, two, resigned(c.link(8, "c3 c4"), two, "c2")}, nil, 5},
			"an expired end":     {chain{three, two}, nil, 5},
			"malformed":          {chain{{Roster: []byte("x")}}, nil, 5},
			"a new token":        {chain{c.link(8, "c3"), c.link(9, "c3 c4")}, c.link(8, "c3"), 9},
			"another's token":    {chain{c.link(8, "c3")}, c.link(8, "c4"), 5},
			"a stale token":      {chain{c.link(4, "c3"), c.link(9, "c3")}, c.link(4, "c3"), 5},
		} {
			p.witness("c1", &witness{cred: c["c3"], chain: x.chain})
			n := p.holding(held, nil)
			if x.pinned != nil {
				n.scout.token = p.token("c1")
				decodedRoster(x.pinned.Roster).PinIn(n.scout.token)
			}
			n.search(t.Context(), []string{"c1"})
			if got := n.id.roster.version(); got != x.want || (n.trustTrouble() != nil) != (got == 5) {
				t.Errorf("%s: roster %d, want %d; trouble: %v", name, got, x.want, n.trustTrouble())
			}
		}
	})
}

func TestTimeNeedsAMajority(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newTestFederation(t, "test")
		c := p.crew()
		const day = 24 * time.Hour
		time.Sleep(5 * day)
		says := func(name string, off time.Duration) *witness { return &witness{cred: c[name], off: off} }
		for name, x := range map[string]struct {
			witnesses []*witness
			want      time.Duration
		}{
			"two of three":     {[]*witness{says("c1", day), says("c2", 9*day), says("c3", day)}, day},
			"one":              {[]*witness{says("c1", day)}, 0},
			"one, twice":       {[]*witness{says("c1", day), says("c1", day)}, 0},
			"two that differ":  {[]*witness{says("c1", day), says("c2", 2*day)}, 0},
			"unlisted":         {[]*witness{says("c1", day), says("c4", day), says("c5", day)}, 0},
			"another nonce":    {[]*witness{says("c1", day), {cred: c["c2"], off: day, otherNonce: true}}, 0},
			"after their end":  {[]*witness{says("c1", 40*day), says("c2", 40*day)}, 0},
			"before the bound": {[]*witness{says("c1", -day), says("c2", -day)}, 0},
		} {
			addresses := []string{"c1", "c2", "c3"}[:len(x.witnesses)]
			for i, w := range x.witnesses {
				p.witness(addresses[i], w)
			}
			n := p.holding(c.link(5, "c1 c2 c3"), nil)
			n.clock.compare(time.Now().Add(day).UnixMilli())
			n.search(t.Context(), addresses)
			_ = n.Close()
			for _, n := range []*Node{n, p.node(n.cfg.Dir, nil, "c1")} { // also after a restart
				if off := time.Until(n.deps.Now()).Round(time.Minute); off != x.want {
					t.Errorf("%s: the clock moved by %v, want %v", name, off, x.want)
				}
			}
		}
	})
}

// A node that cannot follow five coordinators moves at most 3 MB a day, also on the first, when it
// tries most often.
func TestNodeThatRefusesARosterIsQuiet(t *testing.T) {
	slow.Proof(t)
	const all, day = "c1 c2 c3 c4 c5", 24 * time.Hour
	for name, x := range map[string]struct {
		known string // coordinators that are still in the node's roster
		links uint64
		age   time.Duration // of its certificate, which lasts 30 days
	}{
		"a long chain":       {"c1 c2", 10, 0},
		"only strangers":     {"", 1, 0},
		"its renewal is due": {"", 1, 20 * day},
	} {
		synctest.Test(t, func(t *testing.T) {
			p := newTestFederation(t, "test")
			old, now := p.crew(), p.crew()
			for name := range strings.FieldsSeq(x.known) {
				now[name] = old[name]
			}
			var chain []*choirv1.RosterLink
			for i := range x.links {
				chain = append(chain, now.link(9+i, all))
			}
			for name, cred := range now {
				p.witness(name, &witness{cred: cred, chain: chain})
			}
			var line slowline.Line
			n := p.holding(old.link(5, all), func(_ *Config, deps *Deps) { deps.Dial = line.Over(deps.Dial) })
			time.Sleep(x.age)
			ctx, cancel := context.WithTimeout(t.Context(), day)
			defer cancel()
			if err := n.Run(ctx); err != nil {
				t.Fatal(err)
			}
			got := line.Traffic()
			t.Logf("%s: %+v", name, got)
			if got.Up+got.Down > 3e6 || n.trustTrouble() == nil {
				t.Errorf("%s: want at most 3 MB and a reason; it has %v", name, n.trustTrouble())
			}
		})
	}
}
