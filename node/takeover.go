package node

import (
	"bufio"
	"context"
	"crypto/ed25519"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"

	"choir.example/internal/platform/osfile"
	"choir.example/internal/usererr"
	"choir.example/node/internal/erasure"
	"choir.example/node/internal/httptoken"
	"choir.example/node/internal/identity"
	"choir.example/node/internal/masking"
	"choir.example/node/internal/moving"
	"choir.example/privacy/audit"
	"choir.example/privacy/seal"
	choirv1 "choir.example/proto/choir/v1"
)

// ImportMove enrols a new node, restores the output of ExportMove, and has the coordinators record
// the succession, which revokes the old node. New fails until ImportMove has succeeded. Only one
// machine can succeed, because only one key can enrol under the successor's name.
func ImportMove(
	ctx context.Context, cfg Config, deps Deps, token *seal.Token, r io.Reader,
) (err error) {
	var s moveState
	in := bufio.NewReader(r)
	line, err := in.ReadBytes('\n')
	if err == nil {
		err = json.Unmarshal(line, &s)
	}
	if err != nil {
		return fmt.Errorf("read the move: %w", err)
	}
	if done, err := s.prepare(ctx, cfg, deps, token); done || err != nil {
		return err
	}
	n, err := openForMove(cfg, deps)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, n.Close()) }()
	// The ledger comes first: a journal with noised updates but no ledger counts as a lost ledger.
	if err := n.budget.succession.Inherit(s.Ledger); err != nil {
		return err
	}
	if err := errors.Join(n.outbox.Journal.Inherit(s.Sent), n.orders.Inherit()); err != nil {
		return err
	}
	// A restore is atomic, so any table shows that an earlier call has restored all of them.
	if s.HasTables && len(n.tables.List()) == 0 {
		if _, err := n.tables.Restore(ctx, "", in, seal.Unlock{Passphrase: innerPassphrase}); err != nil {
			return err
		}
	}
	for _, name := range s.Complete {
		table, err := n.tables.Find(name)
		if err == nil {
			err = table.EndCatchUp(ctx)
		}
		if err != nil {
			return err
		}
	}
	if s.Delegation != nil && len(s.MoveKey) == ed25519.PrivateKeySize {
		s.Delegation.Accept(s.MoveKey, n.id.Key)
		s.Move.Replacement = audit.Encode(s.Delegation)
	}
	if err := moving.Write(cfg.Dir, s.Move, moving.Arriving); err != nil {
		return err
	}
	if err = n.takeOver(ctx, s.Move); err == nil {
		s.Move.KeptPlace, err = n.hasPlaceOf(ctx, s.Move.From)
	}
	if err != nil {
		return usererr.WithHint(fmt.Errorf("take over from node %s: %w", s.Move.From, err),
			"the rows have arrived; fix the cause, and run the same command again")
	}
	s.Move.Fingerprint = masking.Fingerprint(n.id.Public())
	return moving.Write(cfg.Dir, s.Move, moving.Arrived)
}

// prepare reserves the directory, enrols the successor and writes the state files. It reports
// whether the move is already complete, in which case it changes nothing.
func (s *moveState) prepare(
	ctx context.Context, cfg Config, deps Deps, token *seal.Token,
) (done bool, _ error) {
	if err := osfile.MkdirAll(cfg.Dir); err != nil {
		return false, err
	}
	unlock, err := erasure.LockDir(ctx, cfg.Dir)
	if err != nil {
		return false, err
	}
	defer unlock()
	left, _ := HasLeft(cfg.Dir) // enrolment reports an unreadable note
	switch m, err := moving.Read(cfg.Dir); {
	case err != nil:
		return false, err
	case cfg.Name != s.Move.To, left != nil, m == nil && identity.Exists(cfg.Dir),
		m != nil && (m.IsOutgoing() || m.Code != s.Move.Code || m.To != s.Move.To):
		return false, fmt.Errorf("%s belongs to another node; use an empty directory", cfg.Dir)
	case m.HasArrived():
		return true, nil
	}
	if err := moving.Write(cfg.Dir, s.Move, moving.Arriving); err != nil {
		return false, err
	}
	if err := AwaitEnrolment(ctx, cfg, deps, token); err != nil {
		return false, err
	}
	dataKey, err := deps.dataKey(cfg.Dir)
	if err != nil {
		return false, err
	}
	return false, errors.Join(s.Files.Write(cfg.Dir, dataKey),
		httptoken.Adopt(cfg.Dir, s.HTTPToken))
}

// takeOver returns nil once the coordinators have recorded this node as the successor of m.From.
func (n *Node) takeOver(ctx context.Context, m Move) error {
	s := n.budget.succession
	recorded := func() bool { return slices.Contains(s.Standing().Succeeded, m.From) }
	if m.TrustLog && !recorded() {
		if err := s.TrustLog(m.From); err != nil {
			return err
		}
	}
	// The old node's roster may be outdated, and so may the certificate of an interrupted move.
	n.member.Discover(ctx, n.client.Addresses())
	n.member.RenewIfDue(ctx)
	err := s.Settle(ctx, n.sendClaim)
	if recorded() {
		return nil
	}
	for _, h := range s.Standing().Holds {
		if h.From == m.From && err == nil {
			return errors.New(h.Refused)
		}
	}
	return errors.Join(errors.New("the coordinators have not recorded the succession"), err)
}

// hasPlaceOf asks whether a recorded succession gave this node the old node's place in fixed sets.
func (n *Node) hasPlaceOf(ctx context.Context, old string) (bool, error) {
	for _, h := range n.budget.succession.Read().Succession.Lifted {
		if h.Node == old {
			reply, err := n.sendClaim(ctx, &choirv1.SucceedRequest{Record: h.Claim, Key: h.Key})
			return reply.GetReplaced(), err
		}
	}
	return false, nil
}
