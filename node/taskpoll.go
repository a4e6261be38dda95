package node

import (
	"context"
	"sync"
	"time"

	"choir.example/internal/platform/pause"
	"choir.example/node/internal/transport"
	"choir.example/node/internal/worker"
	choirv1 "choir.example/proto/choir/v1"
)

const (
	// taskPollDelay is the minimum time that a task runs before the node first reports its
	// progress. A shorter task needs no extra poll.
	taskPollDelay = 250 * time.Millisecond
	// progressInterval is the time between progress reports during a long task. Reports are more
	// frequent when the task has just started.
	progressInterval = 5 * time.Second
)

// pollResult holds a poll request and its reply.
type pollResult struct {
	req   *choirv1.PollRequest
	reply *choirv1.PollReply
}

// work runs a task and reports whether the node should poll for the next task immediately. If the
// node has already made that poll during the task, work also returns the poll's request and reply
// (`next`). Otherwise `next` is nil.
func (n *Node) work(
	ctx context.Context, t *choirv1.Task, finished []*choirv1.RoundKey,
) (again bool, next *pollResult) {
	defer n.client.RecordTaskEnd()
	return n.env.work(n, ctx, t, finished)
}

// workWhilePolling implements Node.work for a deployed node. While the task runs, the node reports
// its progress, checks for new releases and uploads the masked updates of other rounds. The node
// stops the task when the round is over. On a high-latency connection, it polls for the next task
// while the update is being uploaded.
func (n *Node) workWhilePolling(
	ctx context.Context, t *choirv1.Task, finished []*choirv1.RoundKey,
) (ok bool, next *pollResult) {
	l := &taskPoller{node: n, key: t.Key, finished: finished, unfit: n.worker.Unfit()}
	task, stop := context.WithCancelCause(ctx)
	defer stop(nil)
	working, done := context.WithCancel(ctx)
	// Cancelling progressCtx stops the polls that report the task's progress.
	progressCtx, stopProgress := context.WithCancel(working)
	defer stopProgress()
	nextPollCtx, cancelNextPoll := context.WithCancel(ctx)
	defer cancelNextPoll()
	sent := make(chan *choirv1.PollRequest, 1)
	var sending func(*choirv1.PollRequest)
	if n.client.PipelinesPolls() {
		sending = func(left *choirv1.PollRequest) { sent <- left; stopProgress() }
	}
	var wg, uploads sync.WaitGroup
	uploaded := false
	if !t.Grouped {
		uploads.Go(func() { uploaded = n.worker.UploadInBackground(working, t.Key) })
	}
	wg.Go(func() {
		ok = n.worker.Do(task, t, sending)
		n.sessions.Uploaded(t) // or the task's own masked update would count as pending below
		done()
		uploads.Wait()
		if !ok || uploaded || n.outbox.HasUnacked || n.worker.HasPending() ||
			n.schedule.PauseReason() != "" {
			cancelNextPoll()
		}
	})
	over := l.reportProgress(ctx, progressCtx)
	if !over && len(sent) > 0 {
		next, over = l.pollForNextTask(ctx, nextPollCtx, working, <-sent)
	}
	if over {
		if n.worker.Progress.Of(t.Key).Stage == choirv1.Stage_STAGE_UPLOADING {
			// The round ended during the upload, perhaps because this update was the last one that
			// the round needed. Wait for the update's receipt before stopping the task.
			_ = pause.For(working, transport.ResponseTimeout)
		}
		stop(worker.ErrRoundOver)
	}
	wg.Wait()
	if uploaded || over && n.outbox.HasUnacked {
		n.requestOutcomes(ctx)
	}
	// The early poll for the next task was cancelled, so discard any reply to it. If the reply
	// contained a task, the coordinators will send that task again.
	if nextPollCtx.Err() != nil {
		next = nil
	}
	return ok || over, next
}

// taskPoller polls the coordinators while a task is running.
type taskPoller struct {
	node     *Node
	key      *choirv1.RoundKey
	finished []*choirv1.RoundKey
	unfit    []*choirv1.Unfit
}

// reportProgress polls the coordinators repeatedly to report the running task's progress. It
// returns true when a reply shows that the task's attempt has ended, and false when progressCtx is
// cancelled.
func (l *taskPoller) reportProgress(ctx, progressCtx context.Context) (over bool) {
	began, busy := time.Now(), l.node.client.Busy()
	for wait := taskPollDelay + busy/2; pause.For(progressCtx, wait) == nil && progressCtx.Err() == nil; {
		hold := min(max(time.Since(began), time.Second), progressInterval) + busy/2
		p := l.poll(ctx, progressCtx, func(req *choirv1.PollRequest) {
			req.WaitMs = uint64(hold.Milliseconds())
		})
		wait = transport.MinBackoff
		if p == nil {
			continue
		}
		if p.reply.Over {
			return true
		}
		wait = idleDelay(p.reply)
	}
	return false
}

// pollForNextTask polls for the next task while the current task's update is being uploaded.
// Cancelling nextPollCtx interrupts the poll. The last poll may return after the current task has
// finished.
//
// Each poll also asks for the results of the attempts in `left.Uncertain`. The return value `over`
// is true if the current round has accepted the update or can no longer accept it.
func (l *taskPoller) pollForNextTask(
	ctx, nextPollCtx, working context.Context, left *choirv1.PollRequest,
) (next *pollResult, over bool) {
	for working.Err() == nil {
		p := l.poll(ctx, nextPollCtx, func(req *choirv1.PollRequest) {
			req.Onward, req.Uncertain, req.Keeps = true, left.Uncertain, l.node.jobsWithState()
		})
		switch {
		case p == nil:
			// The error is ignored, because the loop ends if the context is cancelled.
			_ = pause.For(working, transport.MinBackoff)
		// The reply contains the next task. This implies that the round has accepted the current
		// task's update.
		case p.reply.TakesOnward:
			return p, true
		case p.reply.Over:
			return nil, true
		case working.Err() != nil:
			return p, true
		default:
			// The error is ignored, because the loop ends if the context is cancelled.
			_ = pause.For(working, idleDelay(p.reply))
		}
	}
	return nil, false
}

// poll makes one poll that includes the task's progress. It returns nil if the poll was
// interrupted.
func (l *taskPoller) poll(
	ctx, until context.Context, change func(*choirv1.PollRequest),
) *pollResult {
	n := l.node
	current, cancel := n.beforePoll(ctx)
	defer cancel()
	defer context.AfterFunc(until, cancel)()
	req := n.pollRequestDuringTask(l.finished)
	req.Unfit, req.Working = l.unfit, n.worker.Progress.Of(l.key)
	change(req)
	reply, err := n.client.Poll(current, req)
	if err != nil {
		return nil
	}
	n.handlePollReply(ctx, req, reply)
	return &pollResult{req, reply}
}
