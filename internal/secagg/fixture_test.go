package secagg

import (
	"crypto/ed25519"
	"crypto/sha256"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
)

var (
	usual    = Terms{HideAmong: 2, Colluders: 1}
	someWork = sha256.Sum256([]byte("round 1"))
	small    = Layout{AES, []Section{{70, 13, true, false, false}, {0, 5, false, false, false},
		{3, 64, true, false, false}, {9, 27, false, false, false}}}
)

func identity(i int) ed25519.PrivateKey {
	seed := sha256.Sum256(fmt.Append(nil, "node ", i))
	return ed25519.NewKeyFromSeed(seed[:])
}

func public(i int) ed25519.PublicKey { return identity(i).Public().(ed25519.PublicKey) }

func name(i int) string { return fmt.Sprintf("n%05d", i) }

func pins(nodes ...int) [][32]byte {
	peers := [][32]byte{}
	for _, i := range nodes {
		peers = append(peers, sha256.Sum256(public(i)))
	}
	return peers
}

// source returns a deterministic random source that depends on the node and the work.
func source(c Config) *rand.ChaCha8 { return rand.NewChaCha8(digest("test", c.Key, c.Work[:])) }

func setOf(members ...int) (s Set) {
	for _, i := range members {
		s = s.With(i)
	}
	return s
}

// only returns the messages from the given senders.
func only(m Messages, senders Set) Messages {
	out := make(Messages, len(m))
	for i := range senders.All() {
		out[i] = m[i]
	}
	return out
}

func ok(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// A round is one group and its coordinator. Node i is member i. Each method runs one honest
// protocol step for some members. Tests that need a malicious coordinator call the nodes directly.
type round struct {
	testing.TB
	nodes    []*Node
	group    *Group
	layout   Layout
	value    func(node, section, at int) int64
	view     *View
	prepared []*Prepared

	shares, inputs, confirmations, answers Messages
}

// newRound has n nodes announce keys, with seeded secrets, and puts them in one group.
func newRound(t testing.TB, n int, terms Terms, change ...func(int, *Config)) *round {
	t.Helper()
	r := &round{TB: t, layout: small, group: &Group{Terms: terms, Unit: 128}}
	r.value = func(node, section, at int) int64 {
		x := int64((node*31+section*17+at*7)%59 + 1)
		if r.layout.Sections[section].Signed && (node+at)%3 == 0 {
			return -x
		}
		return x
	}
	for i := range n {
		c := Config{Key: identity(i), Work: someWork, Weight: uint64(i + 1), Job: terms}
		for _, f := range change {
			f(i, &c)
		}
		node, err := NewNode(c, source(c))
		ok(t, err)
		r.nodes, r.group.Members = append(r.nodes, node), append(r.group.Members, node.member)
	}
	r.group.bind(r.nodes[0].config.Work)
	r.prepared = make([]*Prepared, n)
	for _, m := range []*Messages{&r.shares, &r.inputs, &r.confirmations, &r.answers} {
		*m = make(Messages, n)
	}
	return r
}

func (r *round) all() Set { return r.group.all() }

func (r *round) input(node int) Input {
	return func(section, offset int, dst []int64) error {
		for i := range dst {
			dst[i] = r.value(node, section, offset+i)
		}
		return nil
	}
}

func (r *round) share(who Set) *round {
	r.Helper()
	for i := range who.All() {
		msg, err := r.nodes[i].Share(r.group.Message())
		ok(r, err)
		ok(r, r.group.CheckShares(i, msg))
		r.shares[i] = msg
	}
	return r
}

// boxes returns the encrypted shares that the given sharers sent to a member, even if there are too
// few sharers.
func (r *round) boxes(member int, sharers Set) []byte {
	b := le.AppendUint64(nil, uint64(sharers))
	for dealer := range sharers.without(member).All() {
		b = append(b, entryOf(r.shares[dealer], member)...)
	}
	return b
}

func (r *round) open(who Set) *round {
	r.Helper()
	for i := range who.All() {
		boxes, err := r.group.Boxes(i, r.shares)
		ok(r, err)
		_, err = r.nodes[i].Open(boxes)
		ok(r, err)
	}
	var err error
	r.view, err = r.group.View(r.shares.Senders(), r.layout)
	ok(r, err)
	return r
}

func (r *round) mask(who Set) *round {
	r.Helper()
	r.open(who)
	for i := range who.All() {
		var err error
		r.inputs[i], err = r.nodes[i].Mask(nil, r.layout, r.input(i))
		ok(r, err)
	}
	return r
}

func (r *round) confirm(who, survivors Set) *round {
	r.Helper()
	for i := range who.All() {
		p, err := r.nodes[i].Confirm(survivors)
		ok(r, err)
		ok(r, r.view.CheckConfirmation(i, survivors, p.Confirmation()))
		r.prepared[i], r.confirmations[i] = p, p.Confirmation()
	}
	return r
}

func (r *round) answer(who Set) *round {
	r.Helper()
	certificate, err := r.group.Certificate(r.confirmations)
	ok(r, err)
	for i := range who.All() {
		r.answers[i], err = r.prepared[i].Unmask(certificate)
		ok(r, err)
		ok(r, r.view.CheckAnswer(i, r.prepared[i].Set(), r.answers[i]))
	}
	return r
}

// finish runs the masking, confirmation and response steps of a round whose members have already
// shared their secrets.
func (r *round) finish(survivors Set) *round {
	r.Helper()
	return r.mask(survivors).confirm(survivors, survivors).answer(survivors)
}

func (r *round) sum(of Set) *Sum {
	r.Helper()
	var sum Sum
	for i := range of.All() {
		s, err := r.view.ReadInput(i, r.inputs[i])
		ok(r, err)
		ok(r, sum.Add(s))
	}
	return &sum
}

func (r *round) unmask(survivors Set) (*Total, []Fault, error) {
	return r.view.Unmask(r.Context(), r.sum(survivors), r.shares, r.answers)
}

// holds reports whether total equals the unmasked sum of the given nodes' inputs.
func (r *round) holds(total *Total, of Set) bool {
	for section, s := range r.layout.Sections {
		got, want := make([]int64, s.Length), make([]int64, s.Length)
		total.Read(section, 0, got)
		for node := range of.All() {
			for at := range want {
				want[at] += r.value(node, section, at)
			}
		}
		if !slices.Equal(got, want) {
			return false
		}
	}
	return true
}

// wantSum unmasks the sum, and checks that it is the survivors' sum and that exactly the given
// faults are reported.
func (r *round) wantSum(survivors Set, faults ...Fault) {
	r.Helper()
	total, got, err := r.unmask(survivors)
	ok(r, err)
	if !r.holds(total, survivors) || !slices.Equal(got, faults) {
		r.Fatalf("right sum: %v; faults %v, want %v", r.holds(total, survivors), got, faults)
	}
}
