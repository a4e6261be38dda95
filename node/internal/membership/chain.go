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
//   - the node's current roster (the held argument)
//   - the signed record of a later restore of the federation from a backup
//   - a later roster that is identified in the node owner's join token
//
// The caller must check the returned roster's certificates. If the reply has no rosters, the result
// has version 0.
func chainEnd(held audit.Roster, t reply, token *seal.Token) (end audit.Roster, err error) {
	trusted, linked := []audit.Roster{held}, true
	if restored := restoredRoster(held, t); restored.Version > held.Version {
		// The chain may start with the restored roster itself. A roster is accepted only if it is
		// newer than a trusted one, so lower the version of the trusted copy by one.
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

// maxSkipped bounds the work of verifying a long chain of rosters. A roster may be signed by the
// members of an earlier roster than its direct predecessor. At most this many rosters are searched
// beyond the predecessor.
const maxSkipped = 8

func followsAny(link audit.RosterLink, trusted []audit.Roster) bool {
	return slices.ContainsFunc(trusted[max(0, len(trusted)-1-maxSkipped):], link.Follows)
}

// restoredRoster returns the roster with which the federation was restored from a backup, according
// to the signed record in a coordinator's reply. The result has version 0 if the reply has no valid
// record. The root key that signed the record may have been rotated since. However, it must not be
// older than the root that certified the node's current roster (the held argument).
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
