package secagg

import (
	"context"
	"crypto/ed25519"
	"errors"
	"fmt"
)

// Some numbers repeat from round to round, so they may only be summed over one fixed set of nodes.
// A node can send them as a second input, masked among a set within its group. Those masks come
// from the channel keys, of which nobody holds shares. So the sum of the whole set opens by itself,
// and that of a part never does.

// SetView returns the view of a set's second inputs. Its sharers are the set.
func (g *Group) SetView(set Set, l Layout) (*View, error) {
	if !set.within(g.all()) || set.Len() < MinGroup {
		return nil, fmt.Errorf("a set has %d nodes, or some outside its group", set.Len())
	}
	if err := l.check(); err != nil {
		return nil, err
	}
	facts := l.append(le.AppendUint64(nil, uint64(set)))
	return &View{g, set, l, digest("set view", g.setup[:], g.work[:], facts)}, nil
}

// CheckSet returns the keys of a set's members, if the set holds the node and meets the terms of
// job and owner. The node must have opened its boxes.
func (n *Node) CheckSet(set Set) ([]ed25519.PublicKey, error) {
	if n.step != opened {
		return nil, errStep
	}
	if !set.within(n.sharers) || !set.Has(n.self) {
		return nil, errors.New("the set lacks the node, or has nodes that are no sharers")
	}
	var members []Member
	var keys []ed25519.PublicKey
	for i := range set.All() {
		members, keys = append(members, n.group.Members[i]), append(keys, n.group.Members[i].Key)
	}
	minSize := n.config.Job.join(n.config.Owner.of(members, set.rank(n.self))).minGroupSize()
	if set.Len() < minSize {
		return nil, fmt.Errorf("%w: its set has %d nodes, and the node needs %d", ErrDemand,
			set.Len(), minSize)
	}
	return keys, nil
}

// MaskInSet appends the second input to dst. It works once, between Open and Mask. The caller must
// see to it that such numbers never go to another set.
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
			return nil, errors.New("the node has already used the masks of its set")
		}
		masks = append(masks, v.pairMask(n.channels[peer], n.self, peer))
	}
	return v.maskInput(dst, n.self, masks, in)
}

// OpenSet returns the total of a set's second inputs. The error wraps ErrTooFew unless the sum has
// all of them, and ErrBadSum if a mask was wrong.
func (v *View) OpenSet(ctx context.Context, sum *Sum) (*Total, error) {
	if sum.members != v.sharers || !sum.isOf(v.digest, v.layout) {
		return nil, fmt.Errorf("%w: %d inputs of a set of %d", ErrTooFew, sum.members.Len(),
			v.sharers.Len())
	}
	return v.remove(ctx, sum, nil)
}
