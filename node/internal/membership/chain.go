package membership

import (
	"crypto/x509"
	"slices"

	"choir.example/node/internal/identity"
	"choir.example/privacy/audit"
	"choir.example/privacy/seal"
)

// chainEnd returns the last roster in a coordinator's chain if signatures lead to it: from the held
// roster, from a later restore, or from a later roster that the owner's token pins. The caller
// checks its certificates. An empty chain ends in version 0.
func chainEnd(held audit.Roster, t reply, token *seal.Token) (end audit.Roster, err error) {
	trusted, linked := []audit.Roster{held}, true
	if restored := restoredRoster(held, t); restored.Version > held.Version {
		restored.Version-- // so that its own link, which its coordinator signed, follows it
		trusted[0] = restored
	}
	for _, l := range t.catchUp.Chain {
		if end, err = audit.DecodeRoster(l.Roster); err != nil {
			return end, err
		}
		link := audit.RosterLink{Roster: end, Resignation: l.Resignation}
		linked = end.Version > held.Version && end.PinnedIn(token) || followsAny(link, trusted) ||
			link.Follows(trusted[0])
		if linked {
			trusted = append(trusted, end)
		}
	}
	if linked || held.Version == 0 || end.Version <= held.Version {
		return end, nil
	}
	return end, identity.BrokenChain(end.Version, held.Version)
}

// maxSkipped is how many trusted rosters a link may pass over. It bounds the work for a long chain.
const maxSkipped = 8

func followsAny(link audit.RosterLink, trusted []audit.Roster) bool {
	return slices.ContainsFunc(trusted[max(0, len(trusted)-1-maxSkipped):], link.Follows)
}

// restoredRoster returns the roster of the restore that a coordinator names, or one of version 0.
// The root may have been rotated since, but one from before the held roster has no say.
func restoredRoster(held audit.Roster, t reply) audit.Roster {
	record, _ := audit.Decode(t.catchUp.Restored) // most replies have none
	restored, ok := record.(*audit.Restored)
	if !ok || held.Version == 0 {
		return audit.Roster{}
	}
	for _, root := range slices.Backward(t.roots.Roots()) {
		if restored.Verify(root) == nil {
			return restored.Roster()
		}
		if hasCertified(root, held) {
			break
		}
	}
	return audit.Roster{}
}

func hasCertified(root *x509.Certificate, r audit.Roster) bool {
	return slices.ContainsFunc(r.Coordinators, func(c audit.Coordinator) bool {
		_, err := seal.VerifyChain(c.Chain, root, identity.Issued(c.Chain))
		return err == nil
	})
}
