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
	// While its polls keep failing, a node repeatedly asks the coordinators whether it has been
	// revoked. MembershipRetry is the initial delay between those calls.
	MembershipRetry = 30 * time.Second
	// When its polls start failing, a node asks the coordinators whether it has been revoked.
	// membershipTimeout is the timeout of the first such call. It is short to avoid delaying the
	// node, because the coordinators may just be electing a leader.
	membershipTimeout = time.Second
	// ExcludedPollInterval is the minimum interval between a node's polls if the node has been
	// revoked. It also applies if the node has rejected the coordinators' new roster and so cannot
	// reach them (see PollFailure.IsStranded).
	ExcludedPollInterval = time.Minute
)

// reachability tracks whether the coordinators respond to the node's polls.
type reachability struct {
	handshakes atomic.Int64 // number of TLS handshakes, including rejected ones

	mu sync.Mutex // guards the fields below
	// `answered` becomes true when a poll succeeds, and false when a poll fails at every
	// coordinator.
	answered bool
	// excluded is the reason why the coordinators reject the node, or nil. Either the node was
	// revoked, or the federation was restored from a backup made before the node enrolled.
	excluded error
	lastErr  error // error of the last poll that failed at all coordinators
	backoff  Backoff
}

func (c *reachability) recordSuccess() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.answered, c.excluded, c.lastErr, c.backoff = true, nil, nil, Backoff{}
}

// recordFailure records that a poll failed at all coordinators. If it is time for the node to ask
// whether it has been revoked, recordFailure returns the timeout for that call. Otherwise it
// returns 0.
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

// resetBackoff clears the delay before the node next asks whether it has been revoked, so that it
// asks as soon as a poll fails. It is called when the coordinators change.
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

// errRevoked is the error for a revoked node. It tells the node owner how to rejoin.
var errRevoked = fmt.Errorf("the federation has permanently revoked this node; to rejoin, enrol "+
	"under a different name with an empty directory and a new token: %w",
	seal.ErrRevoked)

// ErrEnrolmentLost is returned if the federation was restored from a backup that was made before
// the node enrolled.
var ErrEnrolmentLost = errors.New("the federation was restored from a backup that does not " +
	"include this node; start the node with --join-file and a new token; the node keeps its data")

// check returns the reason why the node cannot reach its federation, or nil if it can.
func (c *reachability) check() error {
	c.mu.Lock()
	defer c.mu.Unlock()
	switch {
	case c.answered:
		return nil
	case c.excluded != nil:
		return c.excluded
	case c.lastErr == nil:
		return errors.New("no coordinator has responded yet")
	}
	return fmt.Errorf("no coordinator responds: %w; if all coordinators were replaced, start this "+
		"node with --join-file and a new token", c.lastErr)
}

// handleUnreachable records that a poll failed at all coordinators. The cause could be that the
// node has been revoked, but a failed TLS handshake gives no reason. handleUnreachable may
// therefore ask the coordinators whether that is the case.
//
// It delays the next poll if the node is revoked, or has rejected the coordinators' new roster (see
// PollFailure.IsStranded). Each poll by such a node wastes a handshake with every coordinator.
func (c *Client) handleUnreachable(ctx context.Context, why error) {
	if timeout := c.reachability.recordFailure(why); timeout > 0 {
		handshakes := c.reachability.handshakes.Load()
		err := c.CheckExclusion(ctx, timeout)
		c.reachability.recordInquiry(c.reachability.handshakes.Load() > handshakes)
		if err != nil {
			c.reachability.exclude(err)
			c.log.Error("this node can no longer participate in the federation", "error", err)
		}
	}
	revoked := c.IsRevoked()
	if revoked && c.OnPollFailure.Revoked != nil {
		c.OnPollFailure.Revoked()
	}
	if revoked || c.OnPollFailure.IsStranded != nil && c.OnPollFailure.IsStranded() {
		// If ctx is cancelled during the pause, the caller detects that.
		_ = pause.For(ctx, ExcludedPollInterval)
	}
}

// CheckExclusion asks all coordinators concurrently whether the node has been revoked, or its
// enrolment was lost in a restore from a backup. It returns errRevoked or ErrEnrolmentLost
// accordingly, or nil if no coordinator reports either. It connects without a client certificate.
//
// Revocations are permanent, so it is enough that one coordinator reports one.
func (c *Client) CheckExclusion(ctx context.Context, timeout time.Duration) (why error) {
	ctx, cancel := context.WithTimeout(ctx, c.Timeout(timeout))
	defer cancel()
	chain := c.Certificate()
	req := &choirv1.MembershipRequest{Chain: chain,
		Signature: seal.ProveMembership(c.id.Key, chain[0])}
	ask := func(ctx context.Context, address string) *choirv1.MembershipReply {
		// Ignore the error. A coordinator that does not reply gives no evidence that the node was
		// revoked or that its enrolment was lost.
		reply, _ := c.membershipAt(ctx, address, req)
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

// CheckReachable returns the reason why the node cannot reach its federation, or nil if it can.
func (c *Client) CheckReachable() error { return c.reachability.check() }

// IsRevoked reports whether a coordinator has reported that the node is revoked.
func (c *Client) IsRevoked() bool { return errors.Is(c.reachability.check(), errRevoked) }

// HasFailed reports whether the last poll failed at all coordinators.
func (c *Client) HasFailed() bool { return c.reachability.hasFailed() }

// Handshakes returns the number of TLS handshakes so far, including rejected ones.
func (c *Client) Handshakes() int64 { return c.reachability.handshakes.Load() }
