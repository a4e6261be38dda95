package secagg

import (
	"bytes"
	"crypto/sha256"
	"errors"
	"math/rand/v2"
	"slices"
	"testing"
	"testing/iotest"
)

func TestGuardAnotherModelIsDeclined(t *testing.T) {
	r := newRound(t, 4, usual, func(i int, c *Config) {
		if i == 3 {
			c.Work[0]++
		}
	})
	for i, n := range r.nodes {
		if _, err := n.Share(r.group.Message()); err == nil {
			t.Errorf("node %d shared with a node that has other work", i)
		}
	}
	if _, err := ReadKeys(someWork, name(3), public(3), r.nodes[3].Keys()); err == nil {
		t.Error("the coordinator took keys for other work")
	}
}

func TestGuardAPinnedNodeDeclinesStrangers(t *testing.T) {
	for _, c := range []struct {
		peers     [][32]byte
		colluders int // colluders tolerated in the group of five
		accepts   bool
	}{
		{pins(20, 21, 22), 1, false}, // none of the other members is pinned
		{pins(20, 21, 22), 3, false}, // not even under the strongest terms that five nodes allow
		{pins(), 3, false},
		{pins(1, 2, 3, 4), 1, true},
		{pins(0, 1, 2, 3), 1, false}, // each unpinned member counts as one more colluder
		{pins(0, 1, 2, 3), 2, true},
		{nil, 1, true},
	} {
		r := newRound(t, 5, Terms{2, c.colluders}, func(_ int, config *Config) {
			config.Job, config.Owner = usual, Demand{usual, c.peers}
		})
		_, err := r.nodes[0].Share(r.group.Message())
		if c.accepts && err != nil || !c.accepts && !errors.Is(err, ErrDemand) {
			t.Errorf("%d pins, colluders %d: %v", len(c.peers), c.colluders, err)
		}
	}
}

func TestGuardWeakTermsAreDeclined(t *testing.T) {
	for what, c := range map[string]struct {
		n                 int
		group, job, owner Terms
	}{
		"two nodes":              {2, Terms{2, 0}, Terms{2, 0}, Terms{}},
		"hide_among 1":           {3, Terms{1, 1}, usual, Terms{}},
		"less than the job says": {3, Terms{2, 0}, usual, Terms{}},
		"the owner's hide_among": {4, usual, usual, Terms{3, 0}},
		"the owner's colluders":  {4, usual, usual, Terms{0, 2}},
		"too few for its terms":  {3, Terms{3, 1}, usual, Terms{}},
		"65 nodes":               {65, usual, usual, Terms{}},
	} {
		r := newRound(t, c.n, c.group, func(_ int, config *Config) {
			config.Job, config.Owner.Terms = c.job, c.owner
		})
		if _, err := r.nodes[0].Share(r.group.Message()); !errors.Is(err, ErrDemand) {
			t.Errorf("%s: %v", what, err)
		}
	}
}

func TestGuardALateInputKeepsItsOwnMask(t *testing.T) {
	s := newSpy(newRound(t, 4, usual), 0)
	s.collect(s.all(), s.all())
	s.tell(s.all(), s.all().without(0))
	if s.press() != s.all().without(0) || s.seed(0, pairSeed) == nil {
		t.Fatal("the mask key of the lost node was not recovered")
	}
	if s.reads(0) {
		t.Fatal("the coordinator read the late input")
	}
}

func TestGuardReplayedAndReflectedBoxesAreRefused(t *testing.T) {
	// This group has the same keys but different terms, so only the setup differs.
	earlier := newRound(t, 4, Terms{2, 2})
	earlier.share(earlier.all())
	r := newRound(t, 4, usual)
	r.share(r.all())
	// A real coordinator cannot compute the hashes for a box that it moves, but the test assumes
	// that it can.
	moved := func(from *round, dealer, holder int) []byte {
		entry := entryOf(from.shares[dealer], holder)
		var shares heldShares
		secret := from.nodes[dealer].channels[holder]
		if !from.group.openEntry(entry, secret, dealer, holder, &shares) {
			t.Fatal("an honest box does not open")
		}
		hashes := r.group.appendEntry(nil, []byte("any"), 1, 0, &shares)[:hashesSize]
		return append(hashes, entry[hashesSize:]...)
	}
	right := entryOf(r.shares[1], 0)
	flipped := func(at int) []byte { b := bytes.Clone(right); b[at] ^= 1; return b }
	for what, entry := range map[string][]byte{
		"replayed": moved(earlier, 1, 0), "reflected": moved(r, 0, 1),
		"for another": moved(r, 1, 2),
		"first hash":  flipped(0), "second hash": flipped(32), "changed": flipped(hashesSize),
	} {
		boxes := r.boxes(0, r.all())
		copy(boxes[8:], entry)
		_, err := r.nodes[0].Open(boxes)
		if f, is := errors.AsType[*Fault](err); !is || *f != (Fault{BadBox, 1}) {
			t.Fatalf("%s: %v", what, err)
		}
		if _, err := r.nodes[0].Mask(nil, r.layout, r.input(0)); err == nil {
			t.Fatalf("%s: the node masked", what)
		}
	}
}

// resign changes what a member announces, and signs it again.
func (r *round) resign(i int, change func(*Member)) {
	n := r.nodes[i]
	change(&n.member)
	n.member.sign(n.config.Key, n.config.Work)
	n.keys, r.group.Members[i] = announce(&n.config, &n.member), n.member
	r.group.bind(n.config.Work)
}

func TestGuardKeysOfLowOrderAreRefused(t *testing.T) {
	for _, low := range [][32]byte{{}, {1}} {
		r := newRound(t, 3, usual)
		r.resign(1, func(m *Member) { m.channel = low })
		if _, err := r.nodes[0].Share(r.group.Message()); err == nil {
			t.Error("the node sealed shares under a known secret")
		}
		r = newRound(t, 3, usual)
		r.resign(1, func(m *Member) { m.mask = low })
		if _, err := r.share(r.all()).nodes[0].Open(r.boxes(0, r.all())); err == nil {
			t.Error("the node is ready to mask with a known secret")
		}
		if _, err := ReadKeys(someWork, name(1), public(1), r.nodes[1].Keys()); err == nil {
			t.Error("the coordinator took a key that would fail the group")
		}
	}
}

func TestGuardANodeLostLaterKeepsItsEarlierInput(t *testing.T) {
	first := newSpy(newRound(t, 4, usual), 0)
	first.collect(first.all(), first.all())
	first.tell(first.all(), first.all())
	first.press()
	second := newSpy(newRound(t, 4, usual, func(_ int, c *Config) { c.Work[0]++ }), 0)
	second.collect(second.all().without(0), second.all())
	second.tell(second.all(), second.all().without(0))
	second.press()
	first.secrets[0][pairSeed] = second.seed(0, pairSeed)
	if first.seed(0, ownSeed) == nil || first.secrets[0][pairSeed] == nil {
		t.Fatal("the rounds did not reveal the seeds that they must")
	}
	if first.reads(0) {
		t.Error("the mask key of round 2 opened round 1")
	}
	// Two attempts with the same work do not reuse a key either.
	c, random := first.nodes[0].config, rand.NewChaCha8([32]byte{})
	a, b := must(NewNode(c, random)), must(NewNode(c, random))
	if a.member.mask == b.member.mask || a.member.channel == b.member.channel ||
		a.member.seedHash == b.member.seedHash {
		t.Error("two attempts share a key")
	}
}

func TestANodeRefusesAnInconsistentGroup(t *testing.T) {
	for what, change := range map[string]func(r *round){
		"without it":     func(r *round) { r.group.Members = r.group.Members[1:] },
		"a member twice": func(r *round) { r.group.Members[2] = r.group.Members[1] },
		"a copied key": func(r *round) {
			r.resign(1, func(m *Member) { m.channel = r.group.Members[0].mask })
		},
		"its keys of another attempt": func(r *round) {
			r.group.Members[0] = must(NewNode(r.nodes[0].config, source(Config{}))).member
		},
		"a changed weight": func(r *round) { r.group.Members[1].signed[4*32]++ },
		"a small unit":     func(r *round) { r.group.Unit = 2 },
	} {
		r := newRound(t, 4, usual)
		change(r)
		if _, err := r.nodes[0].Share(r.group.Message()); err == nil {
			t.Errorf("the node accepted a group with %s", what)
		}
	}
}

func TestANodeRepeatsItsAnswersAndTakesNoOtherQuestion(t *testing.T) {
	r := newRound(t, 5, usual)
	n := r.nodes[0]
	try := func(what string) func(any, error) {
		return func(_ any, err error) {
			if err == nil {
				t.Errorf("the node accepted %s", what)
			}
		}
	}
	try("boxes before a group")(n.Open(nil))
	r.share(r.all())
	try("to mask before opening")(n.Mask(nil, small, r.input(0)))
	try("sharers without itself")(n.Open(r.boxes(0, setOf(1, 2, 3, 4))))
	sharers := setOf(0, 1, 2, 3)
	r.shares = only(r.shares, sharers)
	r.open(setOf(0))
	try("survivors before masking")(n.Confirm(sharers))
	r.mask(sharers)
	try("to mask twice")(n.Mask(nil, small, r.input(0)))
	try("too few survivors")(n.Confirm(setOf(0, 1, 2)))
	try("a survivor that is no sharer")(n.Confirm(r.all()))
	p := must(n.Confirm(sharers))
	if !bytes.Equal(must(n.Share(r.group.Message())), r.shares[0]) ||
		must(n.Open(r.boxes(0, sharers))) != sharers || must(n.Confirm(sharers)) != p {
		t.Error("the node answered differently when asked again")
	}
	try("other sharers")(n.Open(r.boxes(0, setOf(0, 1, 2))))
	r.group.Unit *= 2
	try("another group")(n.Share(r.group.Message()))
	n.Erase()
	try("survivors when erased")(n.Confirm(sharers))

	r = newRound(t, 4, usual)
	r.share(r.all()).mask(setOf(0))
	try("survivors without itself")(r.nodes[0].Confirm(setOf(1, 2, 3)))
}

func TestConfirmingLeavesOnlyTheAnswer(t *testing.T) {
	r := newRound(t, 3, usual)
	n := r.share(r.all()).nodes[0]
	secrets := slices.Clone(n.channels[:])
	r.open(r.all())
	secrets = append(secrets, n.pairs[:]...)
	r.finish(r.all())
	secrets = append(secrets, n.seeds[ownSeed].Bytes(), n.seeds[pairSeed].Bytes())
	if all := slices.Concat(secrets...); !bytes.Equal(all, make([]byte, 6*32)) ||
		n.held != [MaxGroup]heldShares{} || n.mask != nil || n.channel != nil {
		t.Error("a secret outlived the confirmation")
	}
}

func TestAFailedMaskLeavesNothingAndCannotBeRepeated(t *testing.T) {
	stopped := errors.New("stopped")
	r := newRound(t, 4, usual)
	r.share(r.all()).open(r.all())
	for i, bad := range []func(section int, dst []int64) error{
		func(section int, dst []int64) error { return []error{3: stopped}[section] },
		// needs 13 bits including the sign
		func(_ int, dst []int64) error { dst[0] = 1 << 12; return nil },
		func(_ int, dst []int64) error { dst[0] = -1; return nil }, // the last section is unsigned
	} {
		dst := make([]byte, 0, small.Size())
		out, err := r.nodes[i].Mask(dst, small, func(section, _ int, dst []int64) error {
			return bad(section, dst)
		})
		if err == nil || out != nil || !bytes.Equal(dst[:cap(dst)], make([]byte, cap(dst))) {
			t.Errorf("input %d: error %v, or numbers were left in the buffer", i, err)
		}
		if _, err := r.nodes[i].Mask(nil, small, r.input(i)); err == nil {
			t.Errorf("input %d: the node masked again", i)
		}
	}
	out := must(r.nodes[3].Mask([]byte("head"), small, r.input(3)))
	if _, err := r.view.ReadInput(3, out[4:]); err != nil || string(out[:4]) != "head" {
		t.Errorf("Mask did not append: %v", err)
	}
}

func TestNewNodeRefusesABadConfig(t *testing.T) {
	good := Config{Key: identity(0), Job: usual}
	for what, change := range map[string]func(*Config){
		"no key":     func(c *Config) { c.Key = nil },
		"no terms":   func(c *Config) { c.Job = Terms{} },
		"big weight": func(c *Config) { c.Weight = maxWeight + 1 },
		"negative":   func(c *Config) { c.Owner.Colluders = -1 },
		"above 64":   func(c *Config) { c.Owner.HideAmong = 256 + 2 },
	} {
		c := good
		change(&c)
		if _, err := NewNode(c, rand.NewChaCha8([32]byte{})); err == nil {
			t.Errorf("%s was accepted", what)
		}
	}
	if _, err := NewNode(good, iotest.ErrReader(errors.New("no entropy"))); err == nil {
		t.Error("a node was made without randomness")
	}
}

func TestMessagesOfAFullGroupAreSmall(t *testing.T) {
	peers := make([][32]byte, maxHints)
	for i := range peers {
		peers[i] = sha256.Sum256(le.AppendUint32(nil, uint32(i)))
	}
	r := newRound(t, MaxGroup, usual)
	r.share(setOf(0))
	plain := len(r.nodes[0].Keys())
	c := Config{Key: identity(0), Job: usual, Owner: Demand{Peers: peers}}
	pinned, view := must(NewNode(c, source(c))).Keys(), must(r.group.View(r.all(), small))
	p := prepare(identity(0), view, r.all(), make([]byte, 64*shareSize))
	rest := len(r.shares[0]) + small.headerSize() + len(p.confirmation) + len(p.answer)
	t.Logf("bytes up but for numbers: %d; with the most pins: %d", plain+rest, len(pinned)+rest)
	if plain+rest > 12_000 || len(pinned)+rest > 21_000 || len(p.Encode()) > 4300 ||
		max(len(pinned), len(r.shares[0]), len(p.answer)) > MaxMessage {
		t.Errorf("too large; the stored answer has %d bytes", len(p.Encode()))
	}
}
