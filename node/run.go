package node

import (
	"context"
	"fmt"
	"sync"
	"time"

	"choir.example/internal/job/jobspec"
	"choir.example/internal/platform/diskspace"
	"choir.example/internal/platform/sockets"
	"choir.example/node/internal/outbox"
	"choir.example/node/internal/transport"
	choirv1 "choir.example/proto/choir/v1"
)

// Run runs the node until ctx is cancelled or the node leaves or moves. It first finishes
// interrupted work, then polls for tasks and releases. When ctx is cancelled, Run notifies a
// coordinator that the node is stopping, and returns nil within half a second. An update that is
// still being uploaded stays on disk until the next Run.
func (n *Node) Run(ctx context.Context) error {
	ctx, quit := context.WithCancel(ctx)
	defer quit()
	n.quit.Store(&quit)
	defer n.quit.Store(nil)
	return n.serve(ctx, n.participate)
}

// Serve is like Run, but neither trains nor uses the network, except during calls to Work. It is
// meant for devices.
func (n *Node) Serve(ctx context.Context) error {
	return n.serve(ctx, func(ctx context.Context) error {
		<-ctx.Done()
		return nil
	})
}

// serve serves the saved releases and expires rows until `during` returns.
func (n *Node) serve(ctx context.Context, during func(context.Context) error) error {
	if p := n.cfg.rules(); p.Protects() && p.Epsilon == 0 {
		n.deps.Log.Warn("the policy allows private jobs with any epsilon; set policy.epsilon to limit it")
	}
	n.schedule.CheckPower(n.deps.Log)
	if err := n.cfg.rules().CheckPeers(n.id.Public(), n.deps.Log); err != nil {
		return fmt.Errorf("run node %s: %w", n.id.Name, err)
	}
	defer context.AfterFunc(ctx, n.trainer.Programs.StopStarting)()
	defer n.env.startRetention(n, ctx)()
	n.releases.RepairVersions()
	n.releases.FinishRecalls()
	// Do not load the saved releases if the node has lost its record of recall orders, because any
	// of them may have been recalled. The node downloads its releases again once it has received
	// the orders.
	if !n.orders.LacksRecalls() {
		n.releases.LoadSaved()
	}
	defer n.encoders.Close()
	n.adapter.Load()
	n.logDamage()
	stop, err := n.serveAll()
	if err != nil {
		return fmt.Errorf("run node %s: %w", n.id.Name, err)
	}
	defer stop()
	if f := n.deps.Observe.Started; f != nil {
		f()
	}
	return during(ctx)
}

// participate polls for tasks, releases and orders until ctx is cancelled.
func (n *Node) participate(ctx context.Context) error {
	if err := n.checkNotWiping(); err != nil {
		return err
	}
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	n.stopTasks.Store(&stop)
	defer n.startEncoderCache(ctx)()
	defer n.env.startBackground(n, ctx)()
	defer n.releases.Start(ctx)()
	defer n.followOrders(ctx)()
	n.client.OnPollFailure = transport.PollFailure{Recover: n.member.RenewIfDue,
		IsStranded: n.member.IsStranded, Revoked: n.orders.Inquire}
	n.member.RenewIfDue(ctx)
	defer n.startClaims(ctx)()
	stopSessions := n.sessions.Start(ctx)
	finished, err := n.runTasks(ctx)
	stopSessions()
	if err != nil {
		return fmt.Errorf("run node %s: %w", n.id.Name, err)
	}
	n.env.announceShutdown(n, ctx, finished)
	return n.checkNotWiping()
}

// maskingWait is how long the node waits for an update to be masked before it polls again.
const maskingWait = 50 * time.Millisecond

// runTasks polls for tasks and runs them until ctx is cancelled. It returns the last finished
// attempt of each job.
func (n *Node) runTasks(ctx context.Context) (finished []*choirv1.RoundKey, _ error) {
	if err := n.worker.Start(ctx); err != nil {
		return nil, err
	}
	// Read the journal of sent updates to find the attempts that the node has already finished.
	// Each poll must list these attempts. Otherwise a coordinator that is replaying its log would
	// offer them to the node again.
	finished = n.outbox.Journal.Finished(n.id.Root.NotBefore)
	queries := n.outbox.Journal.Queries()
	// next holds the result of a poll that was already made during the previous task, or nil.
	var next *pollResult
	for ctx.Err() == nil {
		p := next
		next, finished = nil, queries.Expire(finished, n.deps.Now())
		if t := n.sessions.NextUpload(); t != nil {
			_, next = n.work(ctx, t, finished)
			n.sessions.Uploaded(t)
			continue
		}
		sameMode := n.schedule.Unchanged()
		if p == nil {
			p = n.poll(ctx, finished)
		}
		if p == nil {
			continue
		}
		reply := p.reply
		n.dropEndedJobs(p.req, reply)
		n.trainer.RecheckCode(ctx)
		n.trainer.Runs.End(reply.Idle, reply.Forget)
		if err := n.trainer.PruneCode(reply.NeededCode); err != nil {
			n.deps.Log.Warn("could not remove unused trainer code", "error", err)
		}
		if err := n.worker.SettleStrategyState(reply.Ended); diskspace.IsFull(err) {
			// A full disk is not fatal here. The coordinators will report the end of the attempt
			// again, and the node then tries again to save the strategy's state.
			n.deps.Log.Warn("could not save the strategy's state", "error", err)
		} else if err != nil {
			return nil, err
		}
		n.worker.DeclineUnconfirmed(reply.Task)
		if v := n.visit.Load(); v != nil {
			v.notePoll(reply.Task != nil || reply.Stay || n.hasUnfinishedWork())
		}
		busy := false
		if reply.Task != nil {
			finished = outbox.Finish(finished, reply.Task.Key)
			if jobspec.IsQuery(reply.Task.Job) {
				queries[reply.Task.Key.GetJob()] = n.deps.Now()
			}
			grouped := reply.Task.Grouped
			release := n.sessions.Claim(reply.Task)
			busy, next = n.work(ctx, reply.Task, finished)
			release()
			// With prepared keys, a small update is masked at once. That would cancel a poll.
			if busy && grouped && !reply.Task.Grouped {
				masking, cancel := context.WithTimeout(ctx, maskingWait)
				n.sessions.AwaitUpload(masking)
				cancel()
			}
		} else if !n.hasUnfinishedWork() && n.outbox.RetryDue() {
			n.requestOutcomes(ctx)
		}
		if !busy {
			n.waitIdle(ctx, sameMode, reply)
		}
	}
	return finished, nil
}

// requestOutcomes requests and records the outcomes of the updates in the spool.
func (n *Node) requestOutcomes(ctx context.Context) {
	if err := n.outbox.Resume(ctx); err != nil && ctx.Err() == nil {
		n.deps.Log.Warn("could not record the outcomes of the spooled updates", "error", err)
	}
}

// serveAll starts the servers on all configured ports and sockets. They run until stop is called.
func (n *Node) serveAll() (stop func(), err error) {
	var stops []func()
	if n.cfg.Control {
		switch control, err := n.startControl(); {
		case sockets.LacksUnix(err):
			n.deps.Log.Warn("this version of Windows has no Unix sockets, so commands cannot reach the " +
				"running node; stop the node before running commands, or upgrade to Windows 10 version 1803")
		case err != nil:
			return nil, err
		default:
			stops = append(stops, control.serve(n))
		}
	}
	if n.server != nil {
		stops = append(stops, n.server.Start(), n.recorder.Start())
	}
	if n.health != nil {
		stops = append(stops, n.health.start(n.deps.Log))
	}
	if n.metricsServer != nil {
		stops = append(stops, n.startMetricsServer())
	}
	return func() {
		for _, stop := range stops {
			stop()
		}
	}, nil
}

// announceShutdown tells a coordinator that the node is stopping, so that rounds do not wait for
// it. However, a slow download or upload may be able to resume after a restart. In that case the
// message names the interrupted task, so that the task's round can keep waiting.
func (n *Node) announceShutdown(ctx context.Context, finished []*choirv1.RoundKey) {
	req := n.pollRequest(finished)
	req.WaitMs, req.Leaving, req.Working = 0, true, n.worker.Interrupted()
	n.client.Goodbye(context.WithoutCancel(ctx), req)
}

// followOrders executes erasure and recall orders, and tracks the audit log heads needed to verify
// them, until ctx is cancelled or stop is called.
func (n *Node) followOrders(ctx context.Context) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	var wg sync.WaitGroup
	wg.Go(func() { n.orders.Run(ctx) })
	wg.Go(func() { n.witness.Run(ctx) })
	return func() {
		cancel()
		wg.Wait()
	}
}

// startBackground runs the node's background work until ctx is cancelled or stop is called. This
// includes scanning the tables for damage, encoding texts, checking columns against jobs' schemas,
// training personal and local models, and computing live metrics.
func (n *Node) startBackground(ctx context.Context) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	var wg sync.WaitGroup
	wg.Go(func() { n.scrub(ctx) })
	wg.Go(func() { n.restoreReviewer().Run(ctx) })
	wg.Go(func() { n.trainer.Examples.Backlog.Run(ctx, n.schedule) })
	if !n.cfg.Device {
		paused := func() bool { return n.schedule.PauseReason() != "" }
		wg.Go(func() { n.trainer.Columns.Run(ctx, paused) })
		wg.Go(func() { n.runAlertCodes(ctx) })
	}
	if n.server != nil {
		wg.Go(func() { n.adapter.Run(ctx) })
	}
	if n.server != nil && !n.cfg.Device {
		wg.Go(func() { n.live.Run(ctx) })
	}
	if n.evaluator.TrainLocal {
		wg.Go(func() { n.evaluator.Run(ctx, n.schedule) })
	}
	return func() {
		cancel()
		wg.Wait()
	}
}
