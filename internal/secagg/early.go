package secagg

import (
	"bytes"
	"errors"
)

// The confirm step stops a coordinator from telling different members that different peers have
// dropped out. A group whose threshold equals its size has only one valid set of survivors, so
// there is nothing to lie about. No honest member ever reveals a share of a mask key, and the
// pairwise masks cancel only in the sum of all members with the same view. A member of such a group
// can therefore send its unmask reply along with its input, and save two round trips.

// NeedsAll reports whether the group's sum can be unmasked only if no member drops out.
func (g *Group) NeedsAll() bool { return g.Threshold() == len(g.Members) }

// Sharers returns the members that sent their secret shares. It is valid after Open.
func (n *Node) Sharers() Set { return n.sharers }

// UnmaskEarly is like Prepared.Unmask, but needs no certificate. Call it after Confirm, and only if
// the node's group needs all its members. The caller must then assume that the sum is unmasked,
// even if the attempt seems to fail.
func (n *Node) UnmaskEarly() ([]byte, error) {
	if n.step != confirmed || n.prepared.answer == nil {
		return nil, errStep
	}
	if !n.group.NeedsAll() {
		return nil, errors.New("a group that tolerates drop-outs must confirm its survivors first")
	}
	return bytes.Clone(n.prepared.answer), nil
}
