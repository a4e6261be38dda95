package cluster

import (
	"context"
	"errors"
	"fmt"
	"time"

	"choir.example/coordinator/state"
	choirv1 "choir.example/proto/choir/v1"
)

const (
	// PeerTimeout bounds one call to a peer, and thus one attempt to commit a command.
	PeerTimeout = 5 * time.Second
	// CommitTimeout bounds all attempts to commit a command. It leaves time for a dead leader and an
	// election.
	CommitTimeout = 30 * time.Second
)

// Proposer puts commands into the log that all coordinators share.
type Proposer struct {
	Name    string // this coordinator's name
	Replica *Replica
	Peers   *Peers
	Now     func() time.Time // dates the acts of people
}

// Propose puts a command into the log, through the leader if that is another coordinator, and waits
// until this replica has applied it. A *RefusedError means that Apply refused the command. After
// any other error the command may be committed; the state tells.
func (p *Proposer) Propose(ctx context.Context, cmd *choirv1.Command) error {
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

// Commit puts a command into the log and retries through changes of leader, until ctx or
// CommitTimeout ends. An attempt with an unknown outcome may have been committed, and then Apply
// refuses the next one as a repetition. done tells from the state whether the command has taken
// effect. It is nil for commands that Apply accepts twice.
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
		unknown = unknown || err != nil && !errors.Is(err, ErrNotLeader)
		return err
	})
}

// ProposeAsLeader puts a command into the log if this coordinator leads. It never forwards the
// command, so a former leader stops.
func (p *Proposer) ProposeAsLeader(ctx context.Context, cmd *choirv1.Command) error {
	b, err := state.Encode(cmd)
	if err != nil {
		return err
	}
	_, err = p.Replica.Propose(ctx, b)
	return err
}

// Retry calls f until it succeeds, is refused, or ctx ends. The pause between calls grows from 20
// ms to 500 ms.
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
		return fmt.Errorf("propose by leader %s: %w", name, err)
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

// refusalError returns why a forwarded command was refused. This replica applied the command too
// and usually knows the error. The leader's text counts if the entry arrived in a snapshot or never
// reached the log.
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
