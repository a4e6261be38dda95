package transport

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"choir.example/internal/platform/pause"
	"choir.example/privacy/seal"
	choirv1 "choir.example/proto/choir/v1"
)

const (
	// first pause until a node without an answer from coordinators asks again whether it was revoked
	MembershipRetry = 30 * time.Second
	// for the first question, which must not hold the node up while coordinators elect a leader
	membershipTimeout    = time.Second
	ExcludedPollInterval = time.Minute // least pause between polls of a revoked or stranded node
)

// reachability says whether coordinators answer the node's polls.
type reachability struct {
	handshakes atomic.Int64 // counts them, refused ones too

	mu       sync.Mutex // guards the fields below
	answered bool       // one did, and since then not all of them failed
	// the reason from the coordinators: the node was revoked, or its enrolment is lost
	excluded error
	lastErr  error // last error when no coordinator answered
	backoff  Backoff
}

func (c *reachability) recordSuccess() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.answered, c.excluded, c.lastErr, c.backoff = true, nil, nil, Backoff{}
}

// recordFailure records that all coordinators failed. It returns how long to ask now whether the
// node is still a member; 0 means not at all.
func (c *reachability) recordFailure(why error) time.Duration {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.answered, c.lastErr = false, why
	switch {
	case errors.Is(c.excluded, errRevoked) || !c.backoff.IsDue():
		return 0
	case c.backoff.wait == 0:
		return membershipTimeout
	}
	return CallTimeout
}

func (c *reachability) recordInquiry(reached bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.backoff.Postpone(MembershipRetry, reached)
}

// hasFailed reports whether the last poll failed at all coordinators.
func (c *reachability) hasFailed() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.lastErr != nil
}

// resetBackoff makes the node ask at once whether it is a member, should it be refused, because the
// coordinators changed.
func (c *reachability) resetBackoff() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.backoff = Backoff{}
}

func (c *reachability) isUnreachable() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return !c.answered
}

func (c *reachability) exclude(why error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.excluded = why
}

// errRevoked says what the owner of a revoked node can do.
var errRevoked = fmt.Errorf("the federation has revoked this node for good; to take part "+
	"again, enrol under another name, with an empty directory and a new token: %w",
	seal.ErrRevoked)

// ErrEnrolmentLost says what to do if the node enrolled after the backup from which the federation
// was restored.
var ErrEnrolmentLost = errors.New("the federation was restored from a backup that does not " +
	"have this node; give it a new token with --join-file; it keeps its data")

// check explains why the node cannot reach its federation. It returns nil if it can.
func (c *reachability) check() error {
	c.mu.Lock()
	defer c.mu.Unlock()
	switch {
	case c.answered:
		return nil
	case c.excluded != nil:
		return c.excluded
	case c.lastErr == nil:
		return errors.New("no coordinator has answered yet")
	}
	return fmt.Errorf("no coordinator answers: %w; if all were replaced, "+
		"start this node with --join-file and a new token", c.lastErr)
}

// handleUnreachable records that a poll failed at all coordinators, and asks whether the node is a
// member, because a failed handshake does not tell. A revoked or stranded node waits before it
// polls again, because each try costs a handshake with each coordinator.
func (c *Client) handleUnreachable(ctx context.Context, why error) {
	if timeout := c.reachability.recordFailure(why); timeout > 0 {
		handshakes := c.reachability.handshakes.Load()
		err := c.CheckExclusion(ctx, timeout)
		c.reachability.recordInquiry(c.reachability.handshakes.Load() > handshakes)
		if err != nil {
			c.reachability.exclude(err)
			c.log.Error("this node can no longer take part", "error", err)
		}
	}
	revoked := c.IsRevoked()
	if revoked && c.OnPollFailure.Revoked != nil {
		c.OnPollFailure.Revoked()
	}
	if revoked || c.OnPollFailure.IsStranded != nil && c.OnPollFailure.IsStranded() {
		_ = pause.For(ctx, ExcludedPollInterval) // ctx also ends the caller
	}
}

// CheckExclusion asks all coordinators at once, without a certificate, why they refuse
// the node. It returns nil if none gives a reason. One answer is enough, because a revocation in
// the log is permanent.
func (c *Client) CheckExclusion(ctx context.Context, timeout time.Duration) (why error) {
	ctx, cancel := context.WithTimeout(ctx, c.Timeout(timeout))
	defer cancel()
	chain := c.Certificate()
	req := &choirv1.MembershipRequest{Chain: chain,
		Signature: seal.ProveMembership(c.id.Key, chain[0])}
	ask := func(ctx context.Context, address string) *choirv1.MembershipReply {
		reply, _ := c.membershipAt(ctx, address, req) // no answer is no reason
		return reply
	}
	for reply := range InquireAll(ctx, c.Addresses(), ask) {
		c.id.Clock.CheckSkew(reply.GetTimeMs())
		switch {
		case reply.GetEnded():
			return errRevoked
		case reply.GetLost():
			why = ErrEnrolmentLost
		}
	}
	return why
}

func (c *Client) membershipAt(
	ctx context.Context, address string, req *choirv1.MembershipRequest,
) (*choirv1.MembershipReply, error) {
	conn, err := c.dialAnonymously(address)
	if err != nil {
		return nil, err
	}
	defer conn.Close()
	return choirv1.NewEnrolmentClient(conn).Membership(ctx, req)
}

// CheckReachable explains why the node cannot reach its federation. It returns nil if it can.
func (c *Client) CheckReachable() error { return c.reachability.check() }

// IsRevoked reports whether the coordinators have said that the node is revoked.
func (c *Client) IsRevoked() bool { return errors.Is(c.reachability.check(), errRevoked) }

// HasFailed reports whether the last poll failed at all coordinators.
func (c *Client) HasFailed() bool { return c.reachability.hasFailed() }

// Handshakes returns the number of handshakes so far, refused ones too.
func (c *Client) Handshakes() int64 { return c.reachability.handshakes.Load() }
