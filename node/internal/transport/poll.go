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
	// IsStranded reports whether the node is cut off from its federation by a roster change. This
	// is the case if the node has rejected the latest roster and has encountered coordinators that
	// are not in its own roster. The node then polls only once per ExcludedPollInterval.
	IsStranded func() bool
	Revoked    func() // Revoked is called after each failed poll if the node has been revoked.
}

// EagerTime is the period after a task during which the next task may arrive at any moment. In this
// period, a polling node sends liveness probes so that it quickly detects a failed coordinator.
// Afterwards it sends no probes and detects failures more slowly.
const EagerTime = 30 * time.Second

// Poll requests a task. It normally uses a long poll, which the coordinator holds open until it has
// something to send. If an earlier call to this coordinator failed, or if all coordinators were
// unreachable, Poll asks for an immediate response instead. The node then learns quickly whether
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

// lastSent records the last value of a poll request field and the connection on which it was sent.
// Later polls on that connection can omit the field while its value is unchanged.
type lastSent struct {
	link    *link
	dial    int64
	message proto.Message
	at      time.Time
}

// These are the intervals at which a poll resends its `Report` (status) and `Condition` (health
// report) fields even if they are unchanged. Resending is needed because a delayed poll from an
// abandoned connection may overwrite the coordinator's copy with an old value. The health report is
// resent less often, because it is larger and less urgent.
const (
	reportResendInterval    = 3 * time.Minute
	conditionResendInterval = time.Hour
)

// has reports whether message m was sent on the link's current connection within the given
// duration.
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
	} else if req.Condition != nil {
		// The poll carries a new health report, which may reach the coordinator even if the call
		// fails. The node can therefore no longer assume that the coordinator has the previous one.
		c.conditionSent = lastSent{}
	}
	roundTrip, _ := c.path.state()
	c.polled, c.reported, req.RoundTripMs = l.address, lastSent{}, uint32(roundTrip.Milliseconds())
	c.requestCompactTask(req)
	within := time.Duration(req.WaitMs)*time.Millisecond + CallTimeout
	err = l.call(ctx, within, probeFor, func(ctx context.Context, _ *watchdog) error {
		reply, err = l.poll(ctx, req)
		return err
	})
	if err == nil && reply.Task != nil {
		err = c.completeTask(reply)
	}
	if err != nil {
		// The poll may have failed while receiving a model embedded in the reply, and such a
		// transfer cannot resume. Reset the measured download speed, so that the next poll accepts
		// only a small embedded model.
		if ctx.Err() == nil {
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

// requestCompactTask sets the poll fields that speed up delivery of the next task. Some of them
// list the task parts that the node has cached, which the coordinator can then omit. Another limits
// the size of a model embedded in the reply.
//
// A node that has had no task recently leaves these fields empty. This keeps idle polls small, and
// avoids basing the size limit on an outdated bandwidth measurement.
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

// Goodbye sends a final poll when the node stops. It first tries the coordinator that it polled
// last, because that coordinator is expecting the node's next poll. If the call fails, it tries one
// other coordinator.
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

// RecordTaskEnd records that a task has just ended. This starts a period (EagerTime) in which polls
// expect another task at any moment. Only the polling goroutine may call RecordTaskEnd.
func (c *Client) RecordTaskEnd() { c.lastTaskEnd = time.Now() }

// Reset closes all connections after the roster or the node's clock has changed, because the
// connections were verified against the old roster and time. It also resets the backoff, since
// earlier calls may have failed because of the old values. Only the polling goroutine may call it.
func (c *Client) Reset() {
	c.disconnectAll()
	c.reachability.resetBackoff()
	c.polls.since = time.Time{}
}
