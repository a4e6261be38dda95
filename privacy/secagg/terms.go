package secagg

import (
	"crypto/sha256"
	"fmt"
	"slices"
)

// The least and the greatest number of nodes in a group. Of two nodes, each could subtract its own
// input from the sum. The work of a node grows with the size of its group.
const (
	MinGroup = 3
	MaxGroup = 64
)

// Terms say what a sum must withstand.
type Terms struct {
	HideAmong int // the least number of honest nodes in a sum, at least 2
	Colluders int // the number of members that may help a lying coordinator
}

// Validate returns an error unless some group can meet the terms.
func (t Terms) Validate() error {
	switch {
	case t.HideAmong < 2 || t.HideAmong > MaxGroup:
		return fmt.Errorf("hide_among is %d; want 2 to %d", t.HideAmong, MaxGroup)
	case t.Colluders < 0 || t.Colluders > MaxGroup-t.HideAmong:
		return fmt.Errorf("colluders is %d; want 0 to %d, as a group has at most %d nodes and "+
			"hide_among is %d", t.Colluders, MaxGroup-t.HideAmong, MaxGroup, t.HideAmong)
	}
	return nil
}

// Threshold returns how many nodes of a group of n must take part in every step. It exceeds n if
// the group is too small for the terms.
//
// Any two sets of that size share an honest node (2t > n + Colluders), so a coordinator cannot have
// two stories confirmed. Any such set holds HideAmong honest nodes, and is large enough to be a
// group itself.
func (t Terms) Threshold(n int) int {
	return max(t.minGroupSize(), (n+t.Colluders)/2+1)
}

// minGroupSize returns the size of the smallest group that meets the terms.
func (t Terms) minGroupSize() int { return max(MinGroup, t.HideAmong+t.Colluders) }

// join returns the weakest terms that imply both.
func (t Terms) join(o Terms) Terms {
	return Terms{max(t.HideAmong, o.HideAmong), max(t.Colluders, o.Colluders)}
}

// Demand is what the owner of a node asks of every group, whatever the job says. The zero value
// asks nothing.
type Demand struct {
	Terms
	// Peers holds the SHA-256 of the Ed25519 keys of the nodes that the owner counts on. Unless it
	// is nil, every other member of a group counts as one more colluder.
	Peers [][32]byte
}

// of returns the terms that the demand of member self amounts to in a group.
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
