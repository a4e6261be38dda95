package secagg

import (
	"context"
	"crypto/ed25519"
	"errors"
	"fmt"
)

// Some values, such as a node's evaluations, can repeat from round to round. If they were summed
// over different sets of nodes, a coordinator could subtract the sums from each other. Such values
// must therefore always be summed over the same fixed set, which is a subset of the node's group.
// The node sends them as a second input, masked only among the members of that set.
//
// These masks are derived from the keys that encrypt the secret shares. Those keys are never split
// into shares, so the masks of an absent member cannot be recovered. The masks cancel in the sum of
// the whole set, and a partial sum can never be unmasked.

// SetView returns the View that the members of a fixed set use to mask the values that are summed
// only within that set (see Node.MaskInSet). A group's View lists the group's sharers. This View
// lists the set's members instead.
func (g *Group) SetView(set Set, l Layout) (*View, error) {
	if !set.within(g.all()) || set.Len() < MinGroup {
		return nil, fmt.Errorf("the fixed set of %d nodes is too small or contains nodes outside "+
			"its group",
			set.Len())
	}
	if err := l.check(); err != nil {
		return nil, err
	}
	facts := l.append(le.AppendUint64(nil, uint64(set)))
	return &View{g, set, l, digest("set view", g.setup[:], g.work[:], facts)}, nil
}

// CheckSet checks that a fixed set contains this node, and is large enough for the privacy
// requirements of the job and of the node owner. It returns the public keys of the set's members.
// Call it after Open and before Mask.
func (n *Node) CheckSet(set Set) ([]ed25519.PublicKey, error) {
	if n.step != opened {
		return nil, errStep
	}
	if !set.within(n.sharers) || !set.Has(n.self) {
		return nil, errors.New("the fixed set does not contain this node, or contains nodes that sent " +
			"no shares")
	}
	var members []Member
	var keys []ed25519.PublicKey
	for i := range set.All() {
		members, keys = append(members, n.group.Members[i]), append(keys, n.group.Members[i].Key)
	}
	minSize := n.config.Job.join(n.config.Owner.of(members, set.rank(n.self))).minGroupSize()
	if set.Len() < minSize {
		return nil, fmt.Errorf("%w: the fixed set has %d nodes, but the node requires %d", ErrDemand,
			set.Len(), minSize)
	}
	return keys, nil
}

// MaskInSet masks the values that are summed only within the node's fixed set, and appends the
// result to dst. The node sends these values in addition to the result of Mask. MaskInSet can be
// called only once, between Open and Mask. The caller must ensure that the same values are never
// sent to a different set.
func (n *Node) MaskInSet(dst []byte, set Set, l Layout, in Input) ([]byte, error) {
	if _, err := n.CheckSet(set); err != nil {
		return nil, err
	}
	if n.config.Ahead {
		return nil, errStep
	}
	defer eraseAll(&n.channels)
	v, err := n.group.SetView(set, l)
	if err != nil {
		return nil, err
	}
	var masks []mask
	for peer := range set.without(n.self).All() {
		if n.channels[peer] == nil {
			return nil, errors.New("the node has already masked an input for its fixed set; masks cannot " +
				"be reused")
		}
		masks = append(masks, v.pairMask(n.channels[peer], n.self, peer))
	}
	return v.maskInput(dst, n.self, masks, in)
}

// OpenSet returns the total of the inputs that a fixed set's members masked with Node.MaskInSet.
// The error wraps ErrTooFew if a member's input is missing from the sum, and ErrBadSum if a mask
// was wrong.
func (v *View) OpenSet(ctx context.Context, sum *Sum) (*Total, error) {
	if sum.members != v.sharers || !sum.isOf(v.digest, v.layout) {
		return nil, fmt.Errorf("%w: %d inputs for a fixed set of %d nodes", ErrTooFew, sum.members.Len(),
			v.sharers.Len())
	}
	return v.remove(ctx, sum, nil)
}
