package transport

import (
	"context"
	"slices"
	"time"

	choirv1 "choir.example/proto/choir/v1"

	"google.golang.org/protobuf/proto"
)

// PollFailure holds the callbacks for failed polls. They run on the polling goroutine, and any of
// them may be nil.
type PollFailure struct {
	// Recover is called after each failure. It may renew the certificate or search for other
	// coordinators.
	Recover func(ctx context.Context)
	// IsStranded reports whether the node is stranded: it has rejected the latest roster, and
	// coordinators outside its own roster respond. Polling then slows to ExcludedPollInterval.
	IsStranded func() bool
	Revoked    func() // called after each failed poll of a revoked node
}

// EagerTime is how long after a task the node keeps probing the polled coordinator, because the
// next task may arrive at any moment. After that it sends no probes and detects failures more
// slowly.
const EagerTime = 30 * time.Second

// Poll requests a task with a long poll. If the previous call to the chosen coordinator failed, or
// all coordinators failed, Poll requests an immediate response instead, to find out quickly whether
// the coordinator is alive.
func (c *Client) Poll(
	ctx context.Context, req *choirv1.PollRequest,
) (reply *choirv1.PollReply, err error) {
	wait, report, condition := req.WaitMs, req.Report, req.Condition
	c.polls.failed = func(err error, all bool) {
		if c.OnPollFailure.Recover != nil {
			c.OnPollFailure.Recover(ctx)
		}
		if all {
			c.handleUnreachable(ctx, err)
		}
	}
	err = c.retry(ctx, &c.polls, func(ctx context.Context, l *link) (err error) {
		req.WaitMs, req.Report, req.Condition = wait, report, condition
		reply, err = c.pollAt(ctx, l, req)
		return err
	})
	return reply, err
}

// lastSent records the value of a poll field that was last sent on a connection, so that it need
// not be resent.
type lastSent struct {
	link    *link
	dial    int64
	message proto.Message
	at      time.Time
}

// Intervals at which a poll resends its Report and Condition fields even if they are unchanged.
// Resending is needed because an older poll, sent on an abandoned connection, may have reached the
// coordinator late and overwritten the newer value. Condition (the node's health report) is larger
// and less urgent than Report.
const (
	reportResendInterval    = 3 * time.Minute
	conditionResendInterval = time.Hour
)

// has reports whether m was sent on the link's current connection within the given duration.
func (c lastSent) has(l *link, m proto.Message, within time.Duration) bool {
	return c.link == l && c.dial == l.dials.Load() && proto.Equal(c.message, m) &&
		time.Since(c.at) < within
}

// pollAt polls one coordinator. It modifies req.
func (c *Client) pollAt(
	ctx context.Context, l *link, req *choirv1.PollRequest,
) (reply *choirv1.PollReply, err error) {
	probeFor, sent := EagerTime-time.Since(c.lastTaskEnd), c.reported
	if c.reachability.isUnreachable() || c.lastCallFailed(l.address) {
		req.WaitMs = 0
	}
	if req.WaitMs == 0 || req.Working != nil {
		probeFor = forever
	}
	if sent.has(l, req.Report, reportResendInterval) {
		req.Report = nil
	}
	if c.conditionSent.has(l, req.Condition, conditionResendInterval) {
		req.Condition = nil
	} else if req.Condition != nil { // the new condition may arrive even if the call fails
		c.conditionSent = lastSent{}
	}
	roundTrip, _ := c.path.state()
	c.polled, c.reported, req.RoundTripMs = l.address, lastSent{}, uint32(roundTrip.Milliseconds())
	c.requestCompactTask(req)
	within := time.Duration(req.WaitMs)*time.Millisecond + CallTimeout
	err = l.call(ctx, within, probeFor, func(ctx context.Context, _ *watchdog) error {
		reply, err = l.Poll(ctx, req)
		return err
	})
	if err == nil && reply.Task != nil {
		err = c.completeTask(reply)
	}
	if err != nil {
		if ctx.Err() == nil { // request a smaller inlined model next time: its download cannot resume
			c.path.resetDownloads()
		}
		return nil, err
	}
	c.reported = sent
	if req.Report != nil {
		c.reported = lastSent{l, l.dials.Load(), req.Report, time.Now()}
	}
	if req.Condition != nil {
		c.conditionSent = lastSent{l, l.dials.Load(), req.Condition, time.Now()}
	}
	c.path.recordBusy(time.Duration(reply.BusyMs) * time.Millisecond)
	c.reachability.recordSuccess()
	return reply, nil
}

// requestCompactTask adds two things to a poll: the digests of the task parts that the node has
// cached, and the maximum size of a model that may be inlined in the response. An idle node omits
// both, because they would enlarge every poll and its bandwidth measurement may be stale.
func (c *Client) requestCompactTask(req *choirv1.PollRequest) {
	req.Parts, req.Models, req.EncloseBytes = nil, nil, 0
	switch {
	case c.plainPolls || req.Working != nil && !req.Onward:
	case req.Onward || time.Since(c.lastTaskEnd) < EagerTime:
		c.tasks.addToPoll(req)
		req.EncloseBytes = c.path.maxInlineBytes()
	default:
		c.path.resetDownloads()
	}
}

// PipelinesPolls reports whether the poll for the next task should be sent together with the
// current task's update. Only the polling goroutine may call it.
func (c *Client) PipelinesPolls() bool { return c.supportsPipelining && c.IsHighLatency() }

// GoodbyeTimeout is how long a stopping node waits for each coordinator. It tries at most two.
const GoodbyeTimeout = 250 * time.Millisecond

// Goodbye sends a final poll when the node stops. It first tries the last polled coordinator, which
// is the one that expects the node's next poll, and then one other.
func (c *Client) Goodbye(ctx context.Context, req *choirv1.PollRequest) {
	addresses := c.Addresses()
	if i := slices.Index(addresses, c.polled); i > 0 {
		addresses = slices.Insert(slices.Delete(addresses, i, i+1), 0, c.polled)
	}
	for _, address := range addresses[:min(2, len(addresses))] {
		err := c.lastPoll(ctx, address, req)
		if err == nil {
			return
		}
		c.log.Debug("final poll before shutdown failed", "address", address, "error", err)
	}
}

func (c *Client) lastPoll(ctx context.Context, address string, req *choirv1.PollRequest) error {
	ctx, cancel := context.WithTimeout(ctx, GoodbyeTimeout)
	defer cancel()
	l, err := c.linkTo(address)
	if err == nil {
		_, err = l.Poll(ctx, req)
	}
	return err
}

// RecordTaskEnd records that a task has just ended, which starts the EagerTime period. Only the
// polling goroutine may call it.
func (c *Client) RecordTaskEnd() { c.lastTaskEnd = time.Now() }

// Reset closes all connections after the roster or the node's clock has changed, because the
// connections were verified against the old roster and time. It also resets the backoff, since
// earlier calls may have failed because of the old values. Only the polling goroutine may call it.
func (c *Client) Reset() {
	c.disconnectAll()
	c.reachability.resetBackoff()
	c.polls.since = time.Time{}
}
