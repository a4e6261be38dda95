package membership

import (
	"crypto/x509"
	"slices"

	"choir.example/node/internal/identity"
	"choir.example/privacy/audit"
	"choir.example/privacy/seal"
)

// chainEnd verifies a coordinator's chain of rosters and returns the last one. Signatures must link
// the last roster to one of the following:
//
//   - the node's current roster (held)
//   - a later restore of the federation
//   - a later roster that the node owner's token pins
//
// The caller must check the returned roster's certificates. An empty chain yields a roster with
// version 0.
func chainEnd(held audit.Roster, t reply, token *seal.Token) (end audit.Roster, err error) {
	trusted, linked := []audit.Roster{held}, true
	if restored := restoredRoster(held, t); restored.Version > held.Version {
		restored.Version-- // lets the roster signed by the restored coordinator count as a successor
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

// maxSkipped is the maximum number of trusted rosters that a link in the chain may skip. It bounds
// the work for a long chain.
const maxSkipped = 8

func followsAny(link audit.RosterLink, trusted []audit.Roster) bool {
	return slices.ContainsFunc(trusted[max(0, len(trusted)-1-maxSkipped):], link.Follows)
}

// restoredRoster returns the roster from the restore record in a coordinator's reply, or a roster
// with version 0 if there is no valid record. The record may be signed by a root that has since
// been rotated. However, that root must not be older than the one that certified the node's current
// roster (held).
func restoredRoster(held audit.Roster, t reply) audit.Roster {
	record, _ := audit.Decode(t.catchUp.Restored) // most replies have no restore record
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
