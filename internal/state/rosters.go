package state

import (
	"cmp"
	"fmt"
	"slices"

	"choir.example/internal/protocol"
	"choir.example/privacy/audit"
	choirv1 "choir.example/proto/choir/v1"
)

// PresentRoster returns the current list of coordinators, without signatures.
func (s *State) PresentRoster() audit.Roster {
	r := audit.Roster{Cluster: s.Cluster, Version: s.RosterVersion()}
	for _, v := range s.Coordinators {
		r.Coordinators = append(r.Coordinators,
			audit.Coordinator{Name: v.Name, Address: v.Address, Chain: s.Shown(v)})
	}
	return r
}

// extendChain appends the current roster to RosterChain, unless it is already there. Nodes use the
// chain to verify each roster against the previous one. The initial roster has no predecessor, so
// it is not added.
func (t *transition) extendChain(resignation []byte) {
	n := len(t.RosterChain)
	if !protocol.RosterChain.In(t.Speaks()) || t.Voters == 0 ||
		n > 0 && t.RosterChain[n-1].Roster.Version == t.Voters {
		return
	}
	t.RosterChain = append(slices.Clone(t.RosterChain),
		audit.RosterLink{Roster: t.PresentRoster(), Resignation: resignation})
}

// signRoster adds a signature to a roster in RosterChain. The signer must be one of the
// coordinators in that roster.
func (t *transition) signRoster(c *choirv1.SignRoster) error {
	i := slices.IndexFunc(t.RosterChain,
		func(l audit.RosterLink) bool { return l.Roster.Version == c.Version })
	if i < 0 {
		return fmt.Errorf("roster %d is not in the roster chain", c.Version)
	}
	r := t.RosterChain[i].Roster
	sig := audit.Signature{Signer: c.Signer, Signature: c.Signature}
	if !r.Accepts(sig) {
		return fmt.Errorf("roster %d has no coordinator %q whose key matches the signature",
			c.Version, c.Signer)
	}
	if r.SignatureOf(c.Signer) != nil {
		return nil // this coordinator has already signed the roster
	}
	r.Signatures = append(slices.Clone(r.Signatures), sig)
	slices.SortStableFunc(r.Signatures,
		func(a, b audit.Signature) int { return cmp.Compare(a.Signer, b.Signer) })
	t.RosterChain = slices.Clone(t.RosterChain)
	t.RosterChain[i].Roster = r
	return nil
}
