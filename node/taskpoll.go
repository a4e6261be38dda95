package node

import (
	"context"
	"sync"
	"time"

	"choir.example/internal/platform/pause"
	"choir.example/node/internal/transport"
	"choir.example/node/internal/worker"
	choirv1 "choir.example/proto/choir/v1"

	"google.golang.org/protobuf/proto"
)

const (
	taskPollDelay    = 250 * time.Millisecond // a shorter task costs no poll
	progressInterval = 5 * time.Second        // in a long task; at first more often
)

// pollResult is a poll with its reply.
type pollResult struct {
	req   *choirv1.PollRequest
	reply *choirv1.PollReply
}

// work does a task, and reports whether to poll again at once. If next is not nil, that poll has
// been made already.
func (n *Node) work(
	ctx context.Context, t *choirv1.Task, finished []*choirv1.RoundKey,
) (again bool, next *pollResult) {
	defer n.client.RecordTaskEnd()
	return n.env.work(n, ctx, t, finished)
}

// workWhilePolling is work in a deployment. The node tells its progress, follows releases, sends
// the masked updates of other rounds, and stops the task when its round is over. On a long line it
// polls for the next task while its update travels.
func (n *Node) workWhilePolling(
	ctx context.Context, t *choirv1.Task, finished []*choirv1.RoundKey,
) (ok bool, next *pollResult) {
	l := &taskPoller{node: n, key: t.Key, finished: finished, unfit: n.worker.Unfit()}
	task, stop := context.WithCancelCause(ctx)
	defer stop(nil)
	working, done := context.WithCancel(ctx)
	progressCtx, stopProgress := context.WithCancel(working) // of its progress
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
			_ = pause.For(working, transport.ResponseTimeout) // its update may have closed the round
		}
		stop(worker.ErrRoundOver)
	}
	wg.Wait()
	if uploaded || over && n.outbox.HasUnacked {
		if err := n.outbox.Resume(ctx); err != nil && ctx.Err() == nil {
			n.deps.Log.Warn("spooled updates not settled", "error", err)
		}
	}
	if nextPollCtx.Err() != nil { // coordinators offer the task again
		next = nil
	}
	return ok || over, next
}

// taskPoller polls during a task.
type taskPoller struct {
	node     *Node
	key      *choirv1.RoundKey
	finished []*choirv1.RoundKey
	unfit    []*choirv1.Unfit
}

// reportProgress polls until progressCtx ends or the attempt is over, and reports whether it is.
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
		if l.isOver(p.reply) {
			return true
		}
		wait = l.pollDelay(p.reply)
	}
	return false
}

// isOver reports whether a reply says that the attempt is over. Older coordinators do not say so,
// but offer the next task at once.
func (l *taskPoller) isOver(reply *choirv1.PollReply) bool {
	next := reply.Task.GetKey()
	return reply.Over || next != nil && next.Job == l.key.GetJob() && !proto.Equal(next, l.key)
}

// pollDelay returns the pause before the next poll. An older coordinator would repeat its task.
func (l *taskPoller) pollDelay(reply *choirv1.PollReply) time.Duration {
	if reply.Task != nil {
		return l.node.cfg.Poll
	}
	return idleDelay(reply)
}

// pollForNextTask polls for the next task while an update travels, until nextPollCtx ends. Its last
// poll may outlast the task. left is what the task leaves for a poll. over says that the update is
// counted, or never will be.
func (l *taskPoller) pollForNextTask(
	ctx, nextPollCtx, working context.Context, left *choirv1.PollRequest,
) (next *pollResult, over bool) {
	for working.Err() == nil {
		p := l.poll(ctx, nextPollCtx, func(req *choirv1.PollRequest) {
			req.Onward, req.Uncertain, req.Keeps = true, left.Uncertain, l.node.jobsWithState()
		})
		switch {
		case p == nil:
			_ = pause.For(working, transport.MinBackoff) // the loop checks it
		case p.reply.TakesOnward: // it has a task, which comes only after a counted update
			return p, true
		case l.isOver(p.reply):
			return nil, true
		case working.Err() != nil:
			return p, true
		default:
			_ = pause.For(working, l.pollDelay(p.reply)) // likewise
		}
	}
	return nil, false
}

// poll makes one poll with the task's progress. It returns nil if that was interrupted.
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
