package secagg

import (
	"fmt"
	"math/bits"
)

// Group is the nodes whose masks cancel each other. It must not be changed, and is safe for
// concurrent use.
type Group struct {
	Terms
	Unit    uint64   // a power of two, at least every weight of the round
	Members []Member // in the order of their names

	setup [32]byte // binds the work and all of the above but the names
	work  [32]byte // that the members do; it is not the setup's if they have adopted that
}

// Threshold returns how many members must take part in every step.
func (g *Group) Threshold() int { return g.Terms.Threshold(len(g.Members)) }

// Weights returns the weights of the sharers, in their order.
func (g *Group) Weights(sharers Set) []uint64 {
	var weights []uint64
	for i := range (sharers & g.all()).All() {
		weights = append(weights, g.Members[i].Weight)
	}
	return weights
}

// Evaluates reports whether evaluations may be summed: whichever sharers survive, HideAmong +
// Colluders of them have validation rows. If not, every node must send zeros in their place.
func (g *Group) Evaluates(sharers Set) bool {
	sure := g.Threshold()
	for i := range (sharers & g.all()).All() {
		if !g.Members[i].Evaluated {
			sure--
		}
	}
	return sure >= g.HideAmong+g.Colluders
}

// Message returns what every member is sent for Node.Share.
func (g *Group) Message() []byte {
	b := make([]byte, 0, 5+len(g.Members)*memberSize)
	b = append(b, version, byte(g.HideAmong), byte(g.Colluders), byte(bits.TrailingZeros64(g.Unit)),
		byte(len(g.Members)))
	for _, m := range g.Members {
		b = append(b, m.signed...)
	}
	return b
}

func (g *Group) all() Set { return fullSet(len(g.Members)) }

func (g *Group) bind(work [32]byte) {
	g.setup, g.work = digest("setup", work[:], g.Message()), work
}

// group reads what Message wrote. The result needs check and bind.
func (r *reader) group() *Group {
	r.require(r.byte() == version)
	g := &Group{Terms: Terms{r.byte(), r.byte()}, Unit: 1 << r.uint(1)}
	r.require(g.Unit != 0 && g.Unit <= maxWeight)
	for range r.count(1, memberSize) {
		g.Members = append(g.Members, r.member())
	}
	return g
}

// check returns an error unless the group is consistent. It does not verify signatures.
func (g *Group) check() error {
	if err := g.Validate(); err != nil {
		return fmt.Errorf("%w: %w", ErrDemand, err)
	}
	if n := len(g.Members); n > MaxGroup || n < g.minGroupSize() {
		return fmt.Errorf("%w: it has %d nodes; want %d to %d", ErrDemand, n, g.minGroupSize(), MaxGroup)
	}
	seen := make(map[[32]byte]bool, 3*len(g.Members))
	for i, m := range g.Members {
		if m.Weight > g.Unit {
			return fmt.Errorf("member %d has weight %d, above the unit %d", i, m.Weight, g.Unit)
		}
		for _, key := range m.keys() {
			if seen[key] {
				return fmt.Errorf("a key of member %d occurs twice in the group", i)
			}
			seen[key] = true
		}
	}
	return nil
}

// checkQuorum returns an error unless a set holds enough members, all of them among allowed.
func (g *Group) checkQuorum(what string, s, allowed Set) error {
	if !s.within(allowed) {
		return fmt.Errorf("the %s include nodes that missed an earlier step", what)
	}
	if s.Len() < g.Threshold() {
		return fmt.Errorf("%w: %d %s of %d", ErrTooFew, s.Len(), what, g.Threshold())
	}
	return nil
}
