package membership

import (
	"testing"
	"testing/synctest"
	"time"

	"choir.example/node/internal/fedtest"
	choirv1 "choir.example/proto/choir/v1"
)

func TestChainNeedsMajoritiesAndAValidEnd(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		p := newTestFederation(t, "test")
		old := p.CoordinatorCreds()
		time.Sleep(40 * 24 * time.Hour) // their certificates expire
		c := p.CoordinatorCreds()
		c["c1"], c["c2"] = old["c1"], old["c2"]
		type chain = []*choirv1.RosterLink
		resigned := func(l, from *choirv1.RosterLink, name string) *choirv1.RosterLink {
			l.Resignation = fedtest.DecodedRoster(from.Roster).Resign(c[name].Key)
			return l
		}
		held, three, two := c.Link(5, "c1 c2"), c.Link(6, "c1 c2 c3"), c.Link(7, "c2 c3")
		for name, x := range map[string]struct {
			chain  chain
			pinned *choirv1.RosterLink
			want   uint64
		}{
			"over expired links": {chain{three, two, resigned(c.Link(8, "c3"), two, "c2")}, nil, 8},
			"a link is missing":  {chain{two, resigned(c.Link(8, "c3"), two, "c2")}, nil, 5},
			"no resignation":     {chain{three, two, c.Link(8, "c3")}, nil, 5},
			"an earlier one":     {chain{three, two, resigned(c.Link(8, "c3"), three, "c2")}, nil, 5},
			"one for less":       {chain{three, two, resigned(c.Link(8, "c3 c4"), two, "c2")}, nil, 5},
			"an expired end":     {chain{three, two}, nil, 5},
			"malformed":          {chain{{Roster: []byte("x")}}, nil, 5},
			"a new token":        {chain{c.Link(8, "c3"), c.Link(9, "c3 c4")}, c.Link(8, "c3"), 9},
			"another's token":    {chain{c.Link(8, "c3")}, c.Link(8, "c4"), 5},
			"a stale token":      {chain{c.Link(4, "c3"), c.Link(9, "c3")}, c.Link(4, "c3"), 5},
		} {
			p.ServeRosters("c1", &fedtest.RosterServer{Cred: c["c3"], Chain: x.chain})
			m := p.holding(held)
			if x.pinned != nil {
				m.discovery.token = p.Token("c1")
				fedtest.DecodedRoster(x.pinned.Roster).PinIn(m.discovery.token)
			}
			m.Discover(t.Context(), []string{"c1"})
			if got := m.id.Roster.Version(); got != x.want || (m.Err() != nil) != (got == 5) {
				t.Errorf("%s: roster %d, want %d; trouble: %v", name, got, x.want, m.Err())
			}
		}
	})
}

func TestTimeNeedsAMajority(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		p := newTestFederation(t, "test")
		c := p.CoordinatorCreds()
		const day = 24 * time.Hour
		time.Sleep(5 * day)
		says := func(name string, off time.Duration) *fedtest.RosterServer {
			return &fedtest.RosterServer{Cred: c[name], Off: off}
		}
		for name, x := range map[string]struct {
			servers []*fedtest.RosterServer
			want    time.Duration
		}{
			"two of three": {[]*fedtest.RosterServer{says("c1", day), says("c2", 9*day),
				says("c3", day)}, day},
			"one":             {[]*fedtest.RosterServer{says("c1", day)}, 0},
			"one, twice":      {[]*fedtest.RosterServer{says("c1", day), says("c1", day)}, 0},
			"two that differ": {[]*fedtest.RosterServer{says("c1", day), says("c2", 2*day)}, 0},
			"unlisted": {[]*fedtest.RosterServer{says("c1", day), says("c4", day), says("c5", day)},
				0},
			"another nonce": {[]*fedtest.RosterServer{says("c1", day),
				{Cred: c["c2"], Off: day, OtherNonce: true}}, 0},
			"after their end":  {[]*fedtest.RosterServer{says("c1", 40*day), says("c2", 40*day)}, 0},
			"before the bound": {[]*fedtest.RosterServer{says("c1", -day), says("c2", -day)}, 0},
		} {
			addresses := []string{"c1", "c2", "c3"}[:len(x.servers)]
			for i, w := range x.servers {
				p.ServeRosters(addresses[i], w)
			}
			m := p.holding(c.Link(5, "c1 c2 c3"))
			m.id.Clock.CheckSkew(time.Now().Add(day).UnixMilli())
			m.Discover(t.Context(), addresses)

			for _, m := range []*Member{m, p.member(m.deps.Dir, "c1")} { // also after a restart
				if off := time.Until(m.deps.Now()).Round(time.Minute); off != x.want {
					t.Errorf("%s: the clock moved by %v, want %v", name, off, x.want)
				}
			}
		}
	})
}
