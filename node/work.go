package node

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"choir.example/internal/platform/pause"
	"choir.example/node/internal/encodercache"
	"choir.example/node/internal/membership"
	"choir.example/privacy/audit"
	choirv1 "choir.example/proto/choir/v1"
)

const (
	// visitPoll is the longest wait of a poll during Work, and the interval of its connection checks.
	visitPoll = time.Second
	// visitIdle is how long Work waits for a task. A round admits a device within about a second.
	visitIdle = 3 * time.Second
	// visitChecks is the number of failed connection checks after which Work gives up on coordinators
	// that can be reached. It outlasts an election and a renewal.
	visitChecks = 15
)

// Worked is the result of Work.
type Worked struct {
	Updates  int  `json:"updates"`  // updates that got a receipt
	Releases int  `json:"releases"` // releases that were installed
	Done     bool `json:"done"`     // nothing was left to do
	// Resting is the reason why the node accepts no tasks, if it does not.
	Resting string `json:"resting,omitempty"`
}

// errIdle ends a visit that has nothing more to do.
var errIdle = errors.New("nothing is left to do")

// Work does the federation's tasks and fetches its releases and orders, until nothing is left to do
// or ctx ends. It fails if no coordinator is available or the node is no longer a member. Serve or
// Run must have started, and must outlast the call. Under Serve, Work leaves no connection open.
func (n *Node) Work(ctx context.Context) (Worked, error) {
	ctx, end := context.WithCancelCause(ctx)
	defer end(nil)
	v := &visit{end: end}
	if !n.visit.CompareAndSwap(nil, v) {
		return Worked{}, errors.New("the node is already working")
	}
	defer n.visit.Store(nil)
	var wg sync.WaitGroup
	if n.quit.Load() == nil {
		n.member.Reconnect()
		defer n.client.Close()
		wg.Go(func() { end(n.participate(ctx)) })
	} else if cancel := n.cancelPoll.Load(); cancel != nil {
		(*cancel)()
	}
	end(n.watchConnection(ctx, v))
	wg.Wait()
	why := context.Cause(ctx)
	w := Worked{Updates: int(v.updates.Load()), Releases: int(v.releases.Load()), Done: why == errIdle,
		Resting: n.schedule.PauseReason()}
	switch {
	case n.checkNotWiping() != nil:
		w.Done = false
		return w, ErrReopen
	case why == context.DeadlineExceeded && !v.answered.Load():
		return w, membership.ErrOffline
	case why == membership.ErrLapsed:
		return w, fmt.Errorf("%w: %w", why, ErrNotEnrolled)
	case w.Done || why == ctx.Err():
		return w, nil
	}
	return w, why
}

// watchConnection returns the reason why the node's polls do not succeed, or nil once ctx ends.
func (n *Node) watchConnection(ctx context.Context, v *visit) error {
	connected := func() bool { return v.answered.Load() && !n.client.HasFailed() }
	for failures := 0; pause.For(ctx, visitPoll) == nil; {
		if connected() {
			failures = 0
			continue
		}
		failures++
		switch err := n.member.CheckStanding(ctx); {
		case connected():
		case err != nil:
			return err
		case failures >= visitChecks:
			return errors.Join(membership.ErrOffline, n.client.CheckReachable())
		}
	}
	return nil
}

// hasUnfinishedWork reports whether the node needs its connection although it has no task. Only the
// polling goroutine may call it.
func (n *Node) hasUnfinishedWork() bool {
	downloading := func(e encodercache.Status) bool {
		return !e.Ready && len(e.For) > 0 && e.Trouble == ""
	}
	return n.worker.HasPending() || len(n.sessions.Rounds()) > 0 || n.releases.HasQueued() ||
		n.orders.HasWork() || slices.ContainsFunc(n.encoders.Status(), downloading)
}

// countForWork makes an observer also count its events for Work.
func (n *Node) countForWork(o Observer) Observer {
	counting := o
	counting.Receipt = func(r audit.Receipt, payload []byte) {
		if v := n.visit.Load(); v != nil {
			v.updates.Add(1)
		}
		if o.Receipt != nil {
			o.Receipt(r, payload)
		}
	}
	counting.Released = func(model string, version uint64, variant string) {
		if v := n.visit.Load(); v != nil {
			v.releases.Add(1)
		}
		if o.Released != nil {
			o.Released(model, version, variant)
		}
	}
	return counting
}

// visit is the state of one call to Work.
type visit struct {
	end               context.CancelCauseFunc
	answered          atomic.Bool // a poll has succeeded
	updates, releases atomic.Int32
	idleSince         time.Time // zero while the node is busy; owned by the polling goroutine
}

// shorten limits the wait of a poll. The first poll only tests the connection. v may be nil.
func (v *visit) shorten(req *choirv1.PollRequest) {
	switch {
	case v == nil:
	case v.answered.Load():
		req.WaitMs = min(req.WaitMs, uint64(visitPoll.Milliseconds()))
	default:
		req.WaitMs = 0
	}
}

// noteReply records that a poll has succeeded. v may be nil.
func (v *visit) noteReply() {
	if v != nil {
		v.answered.Store(true)
	}
}

// notePoll ends the visit once the polls have found nothing to do for visitIdle.
func (v *visit) notePoll(busy bool) {
	switch {
	case busy:
		v.idleSince = time.Time{}
	case v.idleSince.IsZero():
		v.idleSince = time.Now()
	case time.Since(v.idleSince) >= visitIdle:
		v.end(errIdle)
	}
}
