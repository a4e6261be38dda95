package secagg

import (
	"bytes"
	"crypto/sha256"
	"fmt"
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"testing"

	"choir.example/internal/testutil/tier"
)

// A fleet holds each node owner's requirements. The nodes' keys are just distinct bytes, which is
// all that Arrange needs.
type fleet []Demand

func fakeKey(i int, kind byte) [32]byte { return [32]byte{kind, byte(i), byte(i >> 8)} }

func lists(t Terms, nodes ...int) Demand {
	d := Demand{t, [][32]byte{}}
	for _, i := range nodes {
		key := fakeKey(i, 1)
		d.Peers = append(d.Peers, sha256.Sum256(key[:]))
	}
	return d
}

func span(from, to int) (nodes []int) {
	for i := from; i < to; i++ {
		nodes = append(nodes, i)
	}
	return nodes
}

// circle makes the nodes with indices in [from, to) pin each other.
func (f fleet) circle(from, to int) fleet {
	d := lists(usual, span(from, to)...)
	for i := from; i < to; i++ {
		f[i] = d
	}
	return f
}

func (f fleet) with(i int, d Demand) fleet { f[i] = d; return f }

func (f fleet) announce() (nodes []*Announcement) {
	for i, d := range f {
		key := fakeKey(i, 1)
		m := Member{Name: name(i), Key: key[:], channel: fakeKey(i, 2), mask: fakeKey(i, 3)}
		nodes = append(nodes, &Announcement{Member: m, demand: d.Terms, pinned: d.Peers != nil,
			hints: hintsOf(d.Peers, m.hint())})
	}
	return nodes
}

// arrange runs Arrange and checks its invariants. It returns "size/colluders" for each group,
// followed by "-N", where N is the number of excluded nodes.
func (f fleet) arrange(t *testing.T, job Terms, fixed ...[]string) string {
	t.Helper()
	nodes := f.announce()
	roster, left := Arrange("job", someWork, job, nodes, fixed)
	slices.Reverse(nodes)
	if r, l := Arrange("job", someWork, job, nodes, fixed); !reflect.DeepEqual(r, roster) ||
		!slices.Equal(l, left) {
		t.Fatal("the order of announcements matters")
	}
	needs := make([]Terms, len(roster.Groups))
	for i, d := range f {
		group, member, placed := roster.Find(name(i))
		out := slices.ContainsFunc(left, func(l LeftOut) bool {
			return l.Name == name(i) && l.Reason != ""
		})
		if placed == out {
			t.Fatalf("node %d is placed: %v; left out: %v", i, placed, out)
		}
		if placed {
			needs[group] = needs[group].join(job).join(d.of(roster.Groups[group].Members, member))
		}
	}
	var words []string
	for i, g := range roster.Groups {
		ok(t, g.check())
		byName := func(a, b Member) int { return strings.Compare(a.Name, b.Name) }
		if g.Terms != needs[i] || !slices.IsSortedFunc(g.Members, byName) {
			t.Fatalf("group %d has terms %v, and its members need %v", i, g.Terms, needs[i])
		}
		words = append(words, fmt.Sprintf("%d/%d", len(g.Members), g.Colluders))
	}
	slices.Sort(words)
	return fmt.Sprint(strings.Join(words, " "), " -", len(left))
}

func TestArrangeFormsEvenGroupsAndHonoursOwners(t *testing.T) {
	of := func(n int) fleet { return make(fleet, n) }
	for what, c := range map[string]struct {
		fleet
		want string
	}{
		"nobody":                    {of(0), " -0"},
		"two":                       {of(2), " -2"},
		"three":                     {of(3), "3/1 -0"},
		"full":                      {of(64), "64/1 -0"},
		"one more":                  {of(65), "32/1 33/1 -0"},
		"an owner raises the terms": {of(9).with(4, Demand{Terms: Terms{2, 3}}), "9/3 -0"},
		"an owner demands too much": {of(9).with(4, Demand{Terms: Terms{9, 1}}), "8/1 -1"},
		"a circle and a newcomer":   {of(6).circle(0, 5), "6/2 -0"},
		"a circle and a crowd":      {of(25).circle(0, 5), "20/1 5/1 -0"},
		"two circles":               {of(9).circle(0, 5).circle(5, 9), "4/1 5/1 -0"},
		"a large circle":            {of(100).circle(0, 100), "50/1 50/1 -0"},
		"absent peers":              {of(5).with(0, lists(usual, 7, 8, 9)), "4/1 -1"},
		"peers without pins":        {of(10).with(0, lists(usual, 1, 2, 3)), "4/1 6/1 -0"},
		"two owners with the same peers": {
			of(5).with(0, lists(usual, 2, 3, 4)).with(1, lists(usual, 2, 3, 4)), "5/2 -0"},
		"a newcomer that would fail a circle": {
			of(4).circle(0, 3).with(3, Demand{Terms: Terms{3, 0}}), "3/1 -1"},
		"one owner lists two circles": {
			of(9).circle(0, 4).circle(4, 8).with(8, lists(usual, span(0, 8)...)), "4/1 5/2 -0"},
	} {
		if got := c.arrange(t, usual); got != c.want {
			t.Errorf("%s: %q, want %q", what, got, c.want)
		}
	}
	if got := of(70).arrange(t, Terms{39, 1}); got != "64/1 -6" {
		t.Errorf("where even groups would be too small: %q", got)
	}
	if got := of(5).arrange(t, Terms{}); got != " -5" {
		t.Errorf("without terms: %q", got)
	}
}

func TestFixedGroupsAreWholeOrAbsent(t *testing.T) {
	names := func(nodes ...int) (out []string) {
		for _, i := range nodes {
			out = append(out, name(i))
		}
		return out
	}
	for want, got := range map[string]string{
		"3/1 4/1 -2":     make(fleet, 9).arrange(t, usual, names(0, 1, 2), names(3, 4, 5, 6)),
		"3/1 3/1 4/1 -0": make(fleet, 10).arrange(t, usual, names(0, 1, 2), names(3, 4, 5, 6)),
		"3/1 -4":         make(fleet, 7).arrange(t, usual, names(0, 1, 2), names(3, 4, 5, 6, 77)),
		"4/1 -3": make(fleet, 7).with(0, Demand{Terms: Terms{3, 1}}).
			arrange(t, usual, names(0, 1, 2)),
	} {
		if got != want {
			t.Errorf("%q, want %q", got, want)
		}
	}
	fixed := [][]string{names(0, 1, 2, 7)}
	_, left := Arrange("job", someWork, usual, make(fleet, 3).announce(), fixed)
	if !strings.Contains(left[0].Reason, name(7)) {
		t.Errorf("the reason does not name who is missing: %s", left[0].Reason)
	}
}

func TestEveryMemberAcceptsItsGroupInRandomFleets(t *testing.T) {
	for seed := range uint64(40) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			random := rand.New(rand.NewPCG(seed, 0))
			f := make(fleet, 1+random.IntN(90))
			for range random.IntN(6) {
				from := random.IntN(len(f))
				f.circle(from, min(len(f), from+random.IntN(12)))
			}
			for range random.IntN(10) {
				d := Demand{Terms: Terms{random.IntN(8), random.IntN(4)}}
				if random.IntN(2) == 0 {
					d = lists(d.Terms, random.Perm(len(f))[:random.IntN(len(f))]...)
				}
				f[random.IntN(len(f))] = d
			}
			f.arrange(t, Terms{2 + random.IntN(3), random.IntN(3)})
		})
	}
}

func TestAListOfPinsBeyondTheHintsLeavesNobodyOut(t *testing.T) {
	tier.Long.Require(t)
	got := make(fleet, 1300).circle(0, 1300).arrange(t, usual)
	if groups := strings.Count(got, "/"); strings.Count(got, "/1 ") != groups || groups > 22 ||
		!strings.HasSuffix(got, " -0") {
		t.Error(got)
	}
}

func TestACopiedKeyLeavesOutBothAndSparesTheGroup(t *testing.T) {
	nodes := make(fleet, 5).announce()
	nodes[1].mask = nodes[3].channel
	roster, left := Arrange("job", someWork, usual, nodes, nil)
	if len(left) != 2 || left[0].Name != name(1) || roster.Groups[0].check() != nil {
		t.Errorf("left out: %v", left)
	}
}

func TestARosterServesTheNodesAfterItWasStored(t *testing.T) {
	r := newRound(t, 5, usual, func(i int, c *Config) {
		c.Owner, c.Evaluated = Demand{usual, pins(0, 1, 2, 3)}, i == 2
		if i == 4 {
			c.Owner, c.Weight = Demand{usual, pins(9)}, 1000 // this node and its weight are excluded
		}
	})
	var nodes []*Announcement
	for i, n := range r.nodes {
		nodes = append(nodes, must(ReadKeys(someWork, name(i), public(i), n.Keys())))
	}
	roster, left := Arrange("job", someWork, usual, nodes, nil)
	stored := roster.Encode()
	again := must(DecodeRoster(stored))
	if !reflect.DeepEqual(again, roster) || roster.Unit != 4 || len(left) != 1 {
		t.Fatalf("unit %d, left out %v, or the stored roster differs", roster.Unit, left)
	}
	if bytes.Contains(stored, pins(0)[0][:8]) {
		t.Error("pins are passed on")
	}
	r.group = again.Groups[0]
	r.share(r.all()).finish(r.all()).wantSum(r.all())
	if m := r.nodes[0].Group().Members[2]; !m.Evaluated || m.Weight != 3 {
		t.Errorf("the node sees %+v", m)
	}
}
