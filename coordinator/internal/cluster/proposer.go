package cluster

import (
	"context"
	"errors"
	"fmt"
	"time"

	"choir.example/internal/state"
	choirv1 "choir.example/proto/choir/v1"
)

const (
	// PeerTimeout is the timeout for one call to a peer, and therefore for one attempt to commit a
	// command.
	PeerTimeout = 5 * time.Second
	// CommitTimeout is the total timeout for all attempts to commit a command. It allows enough
	// time to detect a dead leader and elect a new one.
	CommitTimeout = 30 * time.Second
)

// Proposer appends commands to the replicated Raft log.
type Proposer struct {
	Name    string // this coordinator's name
	Replica *Replica
	Peers   *Peers
	// Now returns the current time. It is used to timestamp the commands of operators and officers.
	Now func() time.Time
}

// Propose appends a command to the log, forwarding it to the leader if necessary, and waits until
// this replica has applied it. A *RefusedError means that state.Apply rejected the command. After
// any other error the outcome is unknown: check the state to see whether the command was committed.
func (p *Proposer) Propose(ctx context.Context, cmd *choirv1.Command) error {
	if err := p.Replica.State().MayPropose(cmd); err != nil {
		return err
	}
	p.attribute(ctx, cmd)
	b, err := state.Encode(cmd)
	if err != nil {
		return &RefusedError{err}
	}
	ctx, cancel := context.WithTimeout(ctx, PeerTimeout)
	defer cancel()
	_, err = p.Replica.Propose(ctx, b)
	if !errors.Is(err, ErrNotLeader) {
		return err
	}
	return p.forward(ctx, b)
}

// Commit appends a command to the log, retrying across leader changes until ctx is done or
// CommitTimeout expires.
//
// A proposal that timed out may still have been committed, and state.Apply then rejects the retry
// as a duplicate. Commit calls `done` to recognise this case as a success. The callback must report
// whether the command has taken effect in the given state. For an idempotent command, `done` may be
// nil.
func (p *Proposer) Commit(
	ctx context.Context, cmd *choirv1.Command, done func(*state.State) bool,
) error {
	ctx, cancel := context.WithTimeout(ctx, CommitTimeout)
	defer cancel()
	unknown := false
	return p.Retry(ctx, func() error {
		err := p.Propose(ctx, cmd)
		if IsRefusal(err) && unknown && done != nil && done(p.Replica.State()) {
			return nil
		}
		unsent := errors.Is(err, ErrNotLeader) || errors.Is(err, state.ErrBelowFloor)
		unknown = unknown || err != nil && !unsent
		return err
	})
}

// ProposeAsLeader appends a command to the log if this coordinator is the leader. It never forwards
// the command, so a coordinator that has lost leadership gets an error and stops its work.
func (p *Proposer) ProposeAsLeader(ctx context.Context, cmd *choirv1.Command) error {
	b, err := state.Encode(cmd)
	if err != nil {
		return err
	}
	_, err = p.Replica.Propose(ctx, b)
	return err
}

// Retry calls f, which typically proposes a Raft command, until f succeeds, the command is
// rejected, or ctx is done. The backoff between calls grows from 20 ms to 500 ms.
func (p *Proposer) Retry(ctx context.Context, f func() error) error {
	for wait := 20 * time.Millisecond; ; wait = min(2*wait, 500*time.Millisecond) {
		err := f()
		if err == nil || IsRefusal(err) || errors.Is(err, state.ErrStale) {
			return err
		}
		if p.Replica.WaitForChange(ctx, wait) != nil {
			return err
		}
	}
}

// forward sends an encoded command to the leader.
func (p *Proposer) forward(ctx context.Context, cmd []byte) error {
	name, address := p.Replica.Leader()
	if name == "" || name == p.Name {
		return fmt.Errorf("propose: %w: no leader is known", ErrNotLeader)
	}
	peer, err := p.Peers.Client(name, address)
	if err != nil {
		return err
	}
	reply, err := peer.Propose(ctx, &choirv1.ProposeRequest{Command: cmd})
	if err != nil {
		return fmt.Errorf("forward the command to leader %s: %w", name, err)
	}
	if _, err := p.Replica.Wait(ctx,
		func(s *state.State) bool { return s.Index >= reply.Index }); err != nil {
		return fmt.Errorf("wait for entry %d: %w", reply.Index, err)
	}
	if reply.Refused == "" {
		return nil
	}
	return &RefusedError{p.refusalError(reply)}
}

// refusalError returns the error for a command that was forwarded to the leader and rejected. This
// replica usually has the original error value, because it applies the same log entry. Otherwise
// the error is rebuilt from the leader's reply. That is necessary if the command never reached the
// log, or if this replica received a snapshot instead of the entry.
func (p *Proposer) refusalError(reply *choirv1.ProposeReply) error {
	own := p.Replica.refused.of(reply.Index)
	switch {
	case own != nil:
		return own
	case len(reply.Duplicates) > 0:
		return &state.DuplicateError{Nodes: reply.Duplicates}
	case reply.Stale:
		return fmt.Errorf("%s: %w", reply.Refused, state.ErrStale)
	}
	return errors.New(reply.Refused)
}
