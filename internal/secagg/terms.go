package secagg

import (
	"crypto/sha256"
	"fmt"
	"slices"
)

// The minimum and maximum number of nodes in a group. In a group of two, each node could subtract
// its own input from the sum to get the other's. The maximum exists because a node's computation
// grows with the size of its group.
const (
	MinGroup = 3
	MaxGroup = 64
)

// Terms are the privacy requirements that a group must meet before a coordinator may see its sum.
type Terms struct {
	HideAmong int // minimum number of honest nodes in a sum; at least 2
	Colluders int // number of members that may collude with a malicious coordinator
}

// Validate returns an error if the privacy requirements in t are out of range, for example if they
// need a group of more than MaxGroup nodes.
func (t Terms) Validate() error {
	switch {
	case t.HideAmong < 2 || t.HideAmong > MaxGroup:
		return fmt.Errorf("hide_among is %d; expected 2 to %d", t.HideAmong, MaxGroup)
	case t.Colluders < 0 || t.Colluders > MaxGroup-t.HideAmong:
		return fmt.Errorf("colluders is %d; expected 0 to %d, because a group has at most %d nodes and "+
			"hide_among is %d", t.Colluders, MaxGroup-t.HideAmong, MaxGroup, t.HideAmong)
	}
	return nil
}

// Threshold returns the minimum number of nodes, in a group of n, that must participate in every
// step of the protocol. The result exceeds n if the group is too small to meet the requirements.
//
// The threshold is more than (n + Colluders)/2, so any two subsets of that size have an honest node
// in common. An honest node confirms only one set of survivors, so a coordinator cannot get two
// different sets confirmed.
//
// The threshold is also at least the minimum group size, and at least HideAmong + Colluders. Every
// sum therefore includes at least HideAmong honest nodes.
func (t Terms) Threshold(n int) int {
	return max(t.minGroupSize(), (n+t.Colluders)/2+1)
}

// minGroupSize returns the size of the smallest group that meets the terms.
func (t Terms) minGroupSize() int { return max(MinGroup, t.HideAmong+t.Colluders) }

// join combines two sets of privacy requirements by taking the stricter (larger) value of each
// field.
func (t Terms) join(o Terms) Terms {
	return Terms{max(t.HideAmong, o.HideAmong), max(t.Colluders, o.Colluders)}
}

// Demand holds a node owner's requirements for every group, which apply regardless of the job's
// terms. The zero value requires nothing.
type Demand struct {
	Terms
	// Peers lists the nodes that the owner trusts (the pinned peers), by the SHA-256 fingerprints
	// of their Ed25519 keys. If Peers is not nil, each group member that is not in the list counts
	// as an additional colluder.
	Peers [][32]byte
}

// of returns the node owner's privacy requirements for a specific group. `self` is the node's index
// in `members`. If the owner pins trusted peers, each member that is not pinned counts as an
// additional colluder.
func (d Demand) of(members []Member, self int) Terms {
	t := d.Terms
	if d.Peers == nil {
		return t
	}
	for i, m := range members {
		if i != self && !slices.Contains(d.Peers, sha256.Sum256(m.Key)) {
			t.Colluders++
		}
	}
	return t
}
