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
			c.handleNoAnswer(ctx, err)
		}
	}
	err = c.try(ctx, &c.polls, func(ctx context.Context, l *link) (err error) {
		req.WaitMs, req.Report, req.Condition = wait, report, condition
		reply, err = c.pollAt(ctx, l, req)
		return err
	})
	return reply, err
}

// carried is a part of a poll as a connection has carried it last.
type carried struct {
	link    *link
	dial    int64
	message proto.Message
	at      time.Time
}

// An unchanged report is repeated after a while. An older poll may have reached the coordinator
// after it, over a connection that the node has given up. A condition is larger, and less urgent.
const (
	reportAgain    = 3 * time.Minute
	conditionAgain = time.Hour
)

// has reports whether a link's connection has carried a message within a time.
func (c carried) has(l *link, m proto.Message, within time.Duration) bool {
	return c.link == l && c.dial == l.dials.Load() && proto.Equal(c.message, m) &&
		time.Since(c.at) < within
}

// pollAt polls one coordinator. It changes the request.
func (c *Client) pollAt(
	ctx context.Context, l *link, req *choirv1.PollRequest,
) (reply *choirv1.PollReply, err error) {
	attended, sent := EagerTime-time.Since(c.worked), c.reported
	if c.reachability.isUnreachable() || c.lastCallFailed(l.address) {
		req.WaitMs = 0
	}
	if req.WaitMs == 0 || req.Working != nil {
		attended = always
	}
	if sent.has(l, req.Report, reportAgain) {
		req.Report = nil
	}
	if c.conditionSent.has(l, req.Condition, conditionAgain) {
		req.Condition = nil
	} else if req.Condition != nil { // the call may fail after it has arrived
		c.conditionSent = carried{}
	}
	roundTrip, _ := c.line.state()
	c.polled, c.reported, req.RoundTripMs = l.address, carried{}, uint32(roundTrip.Milliseconds())
	c.askForLess(req)
	within := time.Duration(req.WaitMs)*time.Millisecond + CallTimeout
	err = l.call(ctx, within, attended, func(ctx context.Context, _ *watchdog) error {
		reply, err = l.Poll(ctx, req)
		return err
	})
	if err == nil && reply.Task != nil {
		err = c.noteTask(reply)
	}
	if err != nil {
		if ctx.Err() == nil { // an enclosure cannot resume
			c.line.forgetDownloads()
		}
		return nil, err
	}
	c.reported = sent
	if req.Report != nil {
		c.reported = carried{l, l.dials.Load(), req.Report, time.Now()}
	}
	if req.Condition != nil {
		c.conditionSent = carried{l, l.dials.Load(), req.Condition, time.Now()}
	}
	c.line.noteBusy(time.Duration(reply.BusyMs) * time.Millisecond)
	c.reachability.noteAnswer()
	return reply, nil
}

// askForLess tells a poll what its task need not bring, and what it may enclose. An idle node says
// nothing of that: it would cost each poll, and the line may have changed.
func (c *Client) askForLess(req *choirv1.PollRequest) {
	req.Parts, req.Models, req.EncloseBytes = nil, nil, 0
	switch {
	case c.plainPolls || req.Working != nil && !req.Onward:
	case req.Onward || time.Since(c.worked) < EagerTime:
		c.known.tell(req)
		req.EncloseBytes = c.line.enclosable()
	default:
		c.line.forgetDownloads()
	}
}

// PollsOnward reports whether the poll for the next task should leave with the present one's
// update. Only the polling goroutine may call it.
func (c *Client) PollsOnward() bool { return c.takesOnward && c.IsFar() }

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
	l, err := c.to(address)
	if err == nil {
		_, err = l.Poll(ctx, req)
	}
	return err
}

// NoteTaskEnd records that a task has ended now, so that the next may come at any moment. Only the
// polling goroutine may call it.
func (c *Client) NoteTaskEnd() { c.worked = time.Now() }

// StartOver closes all connections, which were verified by another roster or time. It also ends the
// pauses after calls that may have failed for that reason. Only the polling goroutine may call it.
func (c *Client) StartOver() {
	c.hangUpAll()
	c.reachability.askAgain()
	c.polls.since = time.Time{}
}
