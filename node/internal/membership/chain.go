package membership

import (
	"crypto/x509"
	"slices"

	"choir.example/node/internal/identity"
	"choir.example/privacy/audit"
	"choir.example/privacy/seal"
)

// chainEnd verifies the sequence of rosters in a coordinator's reply, and returns the last roster.
// An unbroken chain of signatures must connect that roster to one of these starting points:
//
//   - the node's current roster (`held`)
//   - a signed record that the federation has since been restored from a backup
//   - a newer roster that is identified in the node owner's join token
//
// The caller must check the returned roster's certificates. If the reply has no rosters, the result
// has version 0.
func chainEnd(held audit.Roster, t reply, token *seal.Token) (end audit.Roster, err error) {
	trusted, linked := []audit.Roster{held}, true
	if restored := restoredRoster(held, t); restored.Version > held.Version {
		// The reply may start with the restored roster itself, but the loop below accepts only
		// rosters that are newer than a trusted roster. Trust a copy with a lower version, so that
		// the loop also accepts the restored roster.
		restored.Version--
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

// maxSkipped limits the work of verifying a long chain of rosters. A roster may be signed by the
// members of its predecessor or of an older roster. Verification tries the predecessor and at most
// this many older rosters.
const maxSkipped = 8

func followsAny(link audit.RosterLink, trusted []audit.Roster) bool {
	return slices.ContainsFunc(trusted[max(0, len(trusted)-1-maxSkipped):], link.Follows)
}

// restoredRoster returns the roster that the federation had just after it was restored from a
// backup. It reads the roster from the signed restore record in a coordinator's reply. The result
// has version 0 if the reply has no valid record.
//
// The record must be signed by the root key that certified the node's current roster (`held`), or
// by a newer root key.
func restoredRoster(held audit.Roster, t reply) audit.Roster {
	// The error is ignored, because most federations were never restored from a backup and the
	// record is then empty.
	record, _ := audit.Decode(t.catchUp.Restored)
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
