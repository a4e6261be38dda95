package secagg

import (
	"fmt"
	"math/bits"
)

// Group is a set of nodes whose pairwise masks cancel each other. It must not be modified, and is
// safe for concurrent use.
type Group struct {
	Terms
	// Unit is a power of two that is at least the aggregation weight of every node in the round.
	Unit    uint64
	Members []Member // sorted by name

	// `setup` identifies the group's key exchange. It is a digest of the task and of the group's
	// exported fields, without the members' names.
	setup [32]byte
	// `work` is the digest of the task. Nodes may exchange their encryption keys before the task is
	// known. In that case, the Adopt method later sets `work` to the digest of the actual task.
	work [32]byte
}

// Threshold returns the minimum number of members that must participate in every step.
func (g *Group) Threshold() int { return g.Terms.Threshold(len(g.Members)) }

// Weights returns the weights of the sharers, in the order of Members.
func (g *Group) Weights(sharers Set) []uint64 {
	var weights []uint64
	for i := range (sharers & g.all()).All() {
		weights = append(weights, g.Members[i].Weight)
	}
	return weights
}

// Evaluates reports whether the members' evaluation metrics can be summed without exposing an
// individual node. No matter which members drop out, at least g.HideAmong + g.Colluders of the
// survivors must have validation rows. If Evaluates returns false, every node must send zeros
// instead of its metrics.
func (g *Group) Evaluates(sharers Set) bool {
	sure := g.Threshold()
	for i := range (sharers & g.all()).All() {
		if !g.Members[i].Evaluated {
			sure--
		}
	}
	return sure >= g.HideAmong+g.Colluders
}

// SetEvaluates is like Evaluates for a fixed set within the group, of which no member can drop out.
func (g *Group) SetEvaluates(set Set) bool {
	evaluated := 0
	for i := range (set & g.all()).All() {
		if g.Members[i].Evaluated {
			evaluated++
		}
	}
	return evaluated >= g.HideAmong+g.Colluders
}

// Message encodes the group, to be sent to every member for Node.Share.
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

// group decodes the result of Group.Message. The caller must then validate the group with
// Group.check, and set its task digest with Group.bind.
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
		return fmt.Errorf("%w: it has %d nodes; expected %d to %d",
			ErrDemand, n, g.minGroupSize(), MaxGroup)
	}
	seen := make(map[[32]byte]bool, 3*len(g.Members))
	for i, m := range g.Members {
		if m.Weight > g.Unit {
			return fmt.Errorf("member %d has weight %d, which exceeds the round's maximum of %d",
				i, m.Weight, g.Unit)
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

// checkQuorum returns an error if the set s has fewer members than the threshold, or is not a
// subset of `allowed`. `what` is the name of s in the error message.
func (g *Group) checkQuorum(what string, s, allowed Set) error {
	if !s.within(allowed) {
		return fmt.Errorf("the %s include nodes that missed an earlier step", what)
	}
	if s.Len() < g.Threshold() {
		return fmt.Errorf("%w: %d %s, but %d are required", ErrTooFew, s.Len(), what, g.Threshold())
	}
	return nil
}
