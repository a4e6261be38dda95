package secagg

import (
	"bytes"
	"slices"
	"testing"
)

// clone returns a copy of n that can run protocol steps without affecting n.
func clone(n *Node) *Node {
	c := *n
	c.seeds, c.rand = slices.Clone(n.seeds), bytes.NewReader(make([]byte, 2*64*MaxGroup))
	for i := range MaxGroup {
		c.channels[i], c.pairs[i] = bytes.Clone(n.channels[i]), bytes.Clone(n.pairs[i])
	}
	return &c
}

// A target reads one kind of message, and fails the test if it accepts an invalid message.
type target struct {
	honest []byte
	read   func(t *testing.T, msg []byte) error
	signed bool // if true, only the honest message may be accepted
}

// FuzzMessages feeds arbitrary bytes to each step of the node and the coordinator, in the middle of
// an honest round.
func FuzzMessages(f *testing.F) {
	r := newRound(f, 4, usual, func(_ int, c *Config) { c.Owner.Peers = pins(0, 1, 2, 3) })
	targets := slices.Concat(nodeTargets(r), coordinatorTargets(r), storedTargets(r), probeTargets(r))
	for i, target := range targets {
		f.Add(uint8(i), target.honest)
		f.Add(uint8(i), target.honest[:len(target.honest)-1])
		f.Add(uint8(i), append(bytes.Clone(target.honest), 0))
		f.Add(uint8(i), bytes.Repeat([]byte{1}, 60))
	}
	f.Fuzz(func(t *testing.T, kind uint8, msg []byte) {
		target := targets[int(kind)%len(targets)]
		err, honest := target.read(t, msg), bytes.Equal(msg, target.honest)
		if honest && err != nil || !honest && err == nil && target.signed {
			t.Fatalf("honest: %v; error: %v", honest, err)
		}
	})
}

// nodeTargets runs a round in which node 3 drops out, and saves a copy of node 0 before each step.
func nodeTargets(r *round) []target {
	survivors := setOf(0, 1, 2)
	announced := clone(r.nodes[0])
	shared := clone(r.share(r.all()).nodes[0])
	masked := clone(r.mask(survivors).nodes[0])
	r.confirm(survivors, survivors).answer(survivors)
	return []target{
		{r.group.Message(), func(t *testing.T, msg []byte) error {
			n := clone(announced)
			_, err := n.Share(msg)
			g := n.Group()
			if err == nil && (g.Threshold() > len(g.Members) || g.join(usual) != g.Terms) {
				t.Fatalf("accepted %+v", g)
			}
			return err
		}, false},
		{r.boxes(0, r.all()), func(t *testing.T, msg []byte) error {
			sharers, err := clone(shared).Open(msg)
			if err == nil && (sharers.Len() < 3 || !bytes.Equal(msg, r.boxes(0, sharers))) {
				t.Fatal("opened boxes that nobody dealt")
			}
			return err
		}, false},
		{le.AppendUint64(nil, uint64(survivors)), func(t *testing.T, msg []byte) error {
			s := (&reader{rest: msg}).set()
			_, err := clone(masked).Confirm(s)
			if (err == nil) != (s < 16 && s.Has(0) && s.Len() >= 3) {
				t.Fatalf("survivors %b: %v", s, err)
			}
			return err
		}, false},
		{must(r.group.Certificate(r.confirmations)), func(_ *testing.T, msg []byte) error {
			_, err := r.prepared[0].Unmask(msg)
			return err
		}, true},
	}
}

func coordinatorTargets(r *round) []target {
	survivors := r.answers.Senders()
	sum, rest := r.sum(survivors), r.sum(survivors.without(0))
	// unmask may fail, but must never return a wrong sum.
	unmask := func(t *testing.T, sum *Sum, shares, answers Messages) error {
		total, _, err := r.view.Unmask(t.Context(), sum, shares, answers)
		if err == nil && !r.holds(total, survivors) {
			t.Fatal("a wrong sum was released")
		}
		return err
	}
	return []target{
		{r.nodes[0].Keys(), func(_ *testing.T, msg []byte) error {
			_, err := ReadKeys(someWork, name(0), public(0), msg)
			return err
		}, true},
		{r.shares[0], func(t *testing.T, msg []byte) error {
			shares := append(Messages{msg}, r.shares[1:]...)
			_, _ = r.group.Boxes(1, shares)
			_ = unmask(t, sum, shares, r.answers)
			return r.group.CheckShares(0, msg)
		}, true},
		{r.inputs[0], func(t *testing.T, msg []byte) error {
			s, err := r.view.ReadInput(0, msg)
			if err != nil {
				return err
			}
			ok(t, s.Add(rest))
			return unmask(t, s, r.shares, r.answers)
		}, true},
		{r.confirmations[0], func(_ *testing.T, msg []byte) error {
			_, _ = r.group.Certificate(append(Messages{msg}, r.confirmations[1:]...))
			return r.view.CheckConfirmation(0, survivors, msg)
		}, true},
		{r.answers[0], func(t *testing.T, msg []byte) error {
			_ = unmask(t, sum, r.shares, append(Messages{msg}, r.answers[1:]...))
			return r.view.CheckAnswer(0, survivors, msg)
		}, true},
	}
}

func storedTargets(r *round) []target {
	named := &Group{Terms: usual, Members: slices.Clone(r.group.Members)}
	for i := range named.Members {
		named.Members[i].Name = name(i)
	}
	certificate := must(r.group.Certificate(r.confirmations))
	return []target{
		stored(newRoster(someWork, []*Group{named}).Encode(), DecodeRoster, (*Roster).Encode),
		stored(EncodeMessages([]Messages{r.confirmations, nil}), DecodeMessages, EncodeMessages),
		stored(r.sum(setOf(0, 2)).Encode(nil), DecodeSum, func(s *Sum) []byte {
			_ = must(DecodeSum(r.inputs[1])).Add(s)
			return s.Encode(nil)
		}),
		stored(r.prepared[0].Encode(), DecodePrepared, func(p *Prepared) []byte {
			_, _ = p.Unmask(certificate)
			return p.Encode()
		}),
	}
}

// stored returns a target that checks that anything that decodes is encoded back to the same bytes.
func stored[T any](honest []byte, decode func([]byte) (T, error), encode func(T) []byte) target {
	return target{honest: honest, read: func(t *testing.T, msg []byte) error {
		v, err := decode(msg)
		if err == nil && !bytes.Equal(encode(v), msg) {
			t.Fatalf("%T changed on its way", v)
		}
		return err
	}}
}
