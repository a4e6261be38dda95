package node

import (
	"context"
	"sync"
	"time"

	"choir.example/internal/pause"
	"choir.example/node/internal/transport"
	"choir.example/node/internal/worker"
	choirv1 "choir.example/proto/choir/v1"

	"google.golang.org/protobuf/proto"
)

const (
	listenAfter   = 250 * time.Millisecond // a shorter task costs no poll
	progressEvery = 5 * time.Second        // in a long task; at first more often
)

// work does a task, and reports whether to poll again at once.
func (n *Node) work(ctx context.Context, t *choirv1.Task, finished []*choirv1.RoundKey) bool {
	defer n.client.NoteTaskEnd()
	return n.env.work(n, ctx, t, finished)
}

// workWhilePolling is work in a deployment. The node tells its progress, follows releases, sends
// the masked updates of other rounds, and stops the task when its round is over.
func (n *Node) workWhilePolling(
	ctx context.Context, t *choirv1.Task, finished []*choirv1.RoundKey,
) (ok bool) {
	unfit := n.worker.Unfit()
	task, stop := context.WithCancelCause(ctx)
	defer stop(nil)
	working, done := context.WithCancel(ctx)
	var wg sync.WaitGroup
	uploaded := false
	if !t.Grouped {
		wg.Go(func() { uploaded = n.worker.UploadMeanwhile(working) })
	}
	wg.Go(func() {
		defer done()
		ok = n.worker.Do(task, t)
	})
	over := n.listen(ctx, working, t.Key, func() *choirv1.PollRequest {
		req := n.requestDuringTask(finished)
		req.Unfit = unfit
		return req
	})
	if over {
		if n.worker.Progress.Of(t.Key).Stage == choirv1.Stage_STAGE_UPLOADING {
			_ = pause.For(working, transport.AnswerTimeout) // its update may have closed the round
		}
		stop(worker.ErrRoundOver)
	}
	wg.Wait()
	if uploaded || over && n.outbox.Unanswered {
		if err := n.outbox.Resume(ctx); err != nil && ctx.Err() == nil {
			n.deps.Log.Warn("spooled updates not settled", "error", err)
		}
	}
	return ok || over
}

// listen polls until working ends or the attempt is over, and reports whether it is.
func (n *Node) listen(
	ctx, working context.Context, key *choirv1.RoundKey, request func() *choirv1.PollRequest,
) (over bool) {
	began := time.Now()
	busy := n.client.Busy()
	for wait := listenAfter + busy/2; pause.For(working, wait) == nil && working.Err() == nil; {
		current, cancel := n.beforePoll(ctx)
		release := context.AfterFunc(working, cancel)
		req, hold := request(), min(max(time.Since(began), time.Second), progressEvery)+busy/2
		req.Working, req.WaitMs = n.worker.Progress.Of(key), uint64(hold.Milliseconds())
		reply, err := n.client.Poll(current, req)
		release()
		cancel()
		wait = transport.FirstBackoff
		if err != nil {
			continue
		}
		n.hear(ctx, req, reply)
		// Older coordinators do not say that an attempt is over, but offer the next task at once.
		if reply.Over || reply.Task != nil && reply.Task.Key.GetJob() == key.GetJob() &&
			!proto.Equal(reply.Task.Key, key) {
			return true
		}
		wait = idle(reply)
		if reply.Task != nil {
			wait = n.cfg.Poll
		}
	}
	return false
}
