package coordinator

import (
	"context"
	"time"

	"choir.example/internal/platform/pause"
	"choir.example/internal/state"
	"choir.example/privacy/audit"
	choirv1 "choir.example/proto/choir/v1"
)

const rosterRetry = time.Second

// runRosterSigning collects the coordinators' signatures for the roster whenever it changes. Nodes
// accept a roster once a majority has signed it. Collection nevertheless continues until every
// coordinator has signed, because a node with an old roster may recognise only some of the signers.
func (c *Coordinator) runRosterSigning(ctx context.Context) {
	for ctx.Err() == nil {
		changed := c.replica.Changed()
		s := c.replica.State()
		if held := c.roster.Load(); s.Cluster == "" || held != nil && held.Version == s.RosterVersion() &&
			len(held.Signatures) == len(held.Coordinators) {
			select {
			case <-ctx.Done():
			case <-changed:
			}
			continue
		}
		if c.gatherRoster(ctx, s) < len(s.Coordinators) {
			pause.For(ctx, rosterRetry)
		}
	}
}

// gatherRoster asks each coordinator once to sign the roster, and returns the number of valid
// signatures. If a majority has signed, it publishes the roster to the nodes.
func (c *Coordinator) gatherRoster(ctx context.Context, s *state.State) (signed int) {
	r := s.PresentRoster()
	signatures := map[string][]byte{}
	if n := len(s.RosterChain); n > 0 {
		// Start with the signatures that are already in the Raft log. They are available even if
		// their signers are currently down.
		for _, sig := range s.RosterChain[n-1].Roster.Signatures {
			signatures[sig.Signer] = sig.Signature
		}
	}
	if c.usesAgreedCertificates(s) {
		signatures[c.cfg.Name] = r.Sign(c.cfg.Name, c.certificates.Load().key()).Signature
	}
	for name, reply := range c.peers.Ask(ctx, s.Coordinators, &choirv1.PresenceRequest{}) {
		if reply.Roster == r.Version {
			signatures[name] = reply.RosterSignature
		}
	}
	for _, v := range s.Coordinators {
		if sig := (audit.Signature{Signer: v.Name, Signature: signatures[v.Name]}); r.Accepts(sig) {
			r.Signatures = append(r.Signatures, sig)
		}
	}
	if len(r.Signatures) < s.Majority() {
		return len(r.Signatures)
	}
	if held := c.roster.Load(); held == nil || held.Version != r.Version ||
		len(held.Signatures) < len(r.Signatures) {
		c.roster.Store(&signedRoster{r, r.Encode()})
		c.rounds.Notifier.Notify()
	}
	return len(r.Signatures)
}

// signedRoster holds a roster that a majority has signed, and its encoding.
type signedRoster struct {
	audit.Roster
	encoded []byte
}
