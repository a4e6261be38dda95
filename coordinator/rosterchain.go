package coordinator

import (
	"context"
	"crypto/ed25519"
	"errors"
	"fmt"
	"time"

	"choir.example/coordinator/internal/cluster"
	"choir.example/internal/platform/pause"
	"choir.example/internal/state"
	"choir.example/privacy/audit"
	"choir.example/privacy/seal"
	choirv1 "choir.example/proto/choir/v1"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

const (
	nonceBytes  = 32
	resignRetry = 100 * time.Millisecond
)

// signChain signs every version of the roster that lists this coordinator, and commits the
// signatures to the Raft log. A node that was offline for a long time needs them to verify the
// roster changes that it missed, even if this coordinator no longer exists by then.
func (c *Coordinator) signChain(ctx context.Context) {
	for ctx.Err() == nil {
		changed := c.replica.Changed()
		s := c.replica.State()
		r, ok := c.unsignedRoster(s)
		if !ok {
			select {
			case <-ctx.Done():
			case <-changed:
			}
			continue
		}
		// Do not sign until this coordinator has installed the certificates that the roster lists
		// for it. Nodes that accept the roster expect those certificates in TLS handshakes.
		if !c.usesAgreedCertificates(s) {
			pause.For(ctx, resignRetry)
			continue
		}
		sign := &choirv1.SignRoster{Version: r.Version, Signer: c.cfg.Name,
			Signature: r.Sign(c.cfg.Name, c.certificates.Load().key()).Signature}
		cmd := &choirv1.Command{Body: &choirv1.Command_SignRoster{SignRoster: sign}}
		if err := c.proposer.Commit(ctx, cmd, nil); err != nil && ctx.Err() == nil {
			c.deps.Log.Warn("cannot commit the roster signature yet; retrying",
				"roster", r.Version, "error", err)
			pause.For(ctx, rosterRetry)
		}
	}
}

// unsignedRoster returns the oldest version of the roster that lists this coordinator but lacks its
// signature. The second result is false if there is none.
func (c *Coordinator) unsignedRoster(s *state.State) (audit.Roster, bool) {
	for _, l := range s.RosterChain {
		if l.Roster.SignatureOf(c.cfg.Name) == nil && l.Roster.Lists(c.cfg.Name, c.publicKey()) {
			return l.Roster, true
		}
	}
	return audit.Roster{}, false
}

func (c *Coordinator) publicKey() ed25519.PublicKey {
	return c.certificates.Load().key().Public().(ed25519.PublicKey)
}

// resign returns this coordinator's signed consent to its own removal. It returns nil while any
// version of the roster still lacks this coordinator's signature, because the signature could not
// be added after the removal.
func (c *Coordinator) resign(s *state.State) []byte {
	if _, owes := c.unsignedRoster(s); owes {
		return nil
	}
	return s.PresentRoster().Resign(c.certificates.Load().key())
}

// resignation asks a coordinator that is about to be removed for its signed consent.
//
// Nodes accept a new roster only if a majority of the coordinators on their old roster has signed
// it. The consent counts as one of these signatures. If there is no consent and too few
// coordinators remain to form a majority, resignation returns an error.
func (c operatorsService) resignation(
	ctx context.Context, s *state.State, leaving string,
) ([]byte, error) {
	if !s.ChainsRosters() {
		if len(s.Coordinators)-1 < s.Majority() {
			return nil, errors.New("nodes would not trust a roster signed only by the remaining " +
				"coordinator; first upgrade both coordinators, or add a third one")
		}
		return nil, nil
	}
	if signature := c.awaitResignation(ctx, s, leaving); signature != nil {
		return signature, nil
	}
	if stay := c.responsiveVoters(ctx, s, leaving); stay < s.Majority() {
		return nil, fmt.Errorf("the coordinator to be removed has not signed the next roster, and "+
			"nodes would not accept a roster signed by only %d of %d coordinators; start the coordinators "+
			"that are down, and try again",
			stay, len(s.Coordinators))
	}
	return nil, nil
}

// awaitResignation returns the leaving coordinator's signed consent to its removal. It returns nil
// if that coordinator does not respond or does not sign in time.
func (c operatorsService) awaitResignation(
	ctx context.Context, s *state.State, leaving string,
) []byte {
	ctx, cancel := context.WithTimeout(ctx, cluster.PeerTimeout)
	defer cancel()
	v, _ := s.Coordinator(leaving)
	for {
		reply := c.peers.Ask(ctx, []state.Coordinator{v}, &choirv1.PresenceRequest{Resign: true})[leaving]
		if leaving == c.cfg.Name {
			reply = &choirv1.PresenceReply{Resignation: c.resign(c.replica.State())}
		}
		if s.PresentRoster().Resigned(leaving, reply.GetResignation()) {
			return reply.Resignation
		}
		if reply == nil || pause.For(ctx, resignRetry) != nil {
			return nil
		}
	}
}

// rostersService serves nodes whose roster is out of date or whose clock is wrong.
type rostersService struct {
	choirv1.UnimplementedRostersServer
	*Coordinator
}

// CatchUp returns this coordinator's current time, signed so that a node can check its clock. It
// also returns every roster that is newer than the node's, so that the node can verify each change
// in turn.
func (c rostersService) CatchUp(
	_ context.Context, req *choirv1.CatchUpRequest,
) (*choirv1.CatchUpReply, error) {
	if len(req.Nonce) != nonceBytes {
		return nil, status.Errorf(codes.InvalidArgument, "catch up: the nonce has %d bytes; expected %d",
			len(req.Nonce), nonceBytes)
	}
	present, s, now := c.roster.Load(), c.replica.State(), c.deps.Now().UnixMilli()
	reply := &choirv1.CatchUpReply{TimeMs: now, Restored: s.Restored.Record,
		TimeSignature: seal.SignTime(c.certificates.Load().key(), req.Nonce, now)}
	if present == nil || present.Version <= req.Roster {
		return reply, nil
	}
	last := &choirv1.RosterLink{Roster: present.encoded}
	for _, l := range s.RosterChain {
		switch v := l.Roster.Version; {
		case v == present.Version:
			last.Resignation = l.Resignation
		case req.Roster < v && v < present.Version:
			reply.Chain = append(reply.Chain,
				&choirv1.RosterLink{Roster: l.Roster.Encode(), Resignation: l.Resignation})
		}
	}
	reply.Chain = append(reply.Chain, last)
	return reply, nil
}
