package transport

import (
	"context"
	"slices"
	"time"

	choirv1 "choir.example/proto/choir/v1"

	"google.golang.org/protobuf/proto"
)

// PollFailure is what a node does when its polls fail. The polling goroutine calls the functions.
// Any may be nil.
type PollFailure struct {
	// Recover follows each failure. It may renew the certificate, or look for other coordinators.
	Recover func(ctx context.Context)
	// IsStranded reports that the node refuses the coordinators that answer. Polls then pause.
	IsStranded func() bool
	Revoked    func() // follows each failed poll of a revoked node
}

// EagerTime is how long after a task a node checks that the polled coordinator is alive, because
// the next task may come at any moment. Later it sends nothing and notices a failure less soon.
const EagerTime = 30 * time.Second

// Poll asks for work and waits for it. After a failed call, to this coordinator or to all, it does
// not wait for work, so that the answer shows at once whether the coordinator is alive.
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

// lastSent is a part of a poll as a connection has carried it last.
type lastSent struct {
	link    *link
	dial    int64
	message proto.Message
	at      time.Time
}

// An unchanged report is repeated after a while. An older poll may have reached the coordinator
// after it, over a connection that the node has given up. A condition is larger, and less urgent.
const (
	reportResendInterval    = 3 * time.Minute
	conditionResendInterval = time.Hour
)

// has reports whether a link's connection has carried a message within a time.
func (c lastSent) has(l *link, m proto.Message, within time.Duration) bool {
	return c.link == l && c.dial == l.dials.Load() && proto.Equal(c.message, m) &&
		time.Since(c.at) < within
}

// pollAt polls one coordinator. It changes the request.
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
	} else if req.Condition != nil { // the call may fail after it has arrived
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
		if ctx.Err() == nil { // an enclosure cannot resume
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

// requestCompactTask tells a poll what its task need not bring, and what it may enclose. An idle
// node says nothing of that: it would cost each poll, and the line may have changed.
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

// PipelinesPolls reports whether the poll for the next task should leave with the present one's
// update. Only the polling goroutine may call it.
func (c *Client) PipelinesPolls() bool { return c.supportsPipelining && c.IsHighLatency() }

// GoodbyeTimeout is how long a stopping node waits for one coordinator. It tries two.
const GoodbyeTimeout = 250 * time.Millisecond

// Goodbye polls one last time. It tries the last polled coordinator, which would miss the node, and
// then the next one.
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
		c.log.Debug("goodbye to a coordinator failed", "address", address, "error", err)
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

// RecordTaskEnd records that a task has ended now, so that the next may come at any moment. Only
// the polling goroutine may call it.
func (c *Client) RecordTaskEnd() { c.lastTaskEnd = time.Now() }

// Reset closes all connections, which were verified by another roster or time. It also ends the
// pauses after calls that may have failed for that reason. Only the polling goroutine may call it.
func (c *Client) Reset() {
	c.disconnectAll()
	c.reachability.resetBackoff()
	c.polls.since = time.Time{}
}
