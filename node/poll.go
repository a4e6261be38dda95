package node

import (
	"cmp"
	"context"
	"slices"
	"time"

	"choir.example/internal/platform/pause"
	"choir.example/internal/protocol"
	"choir.example/internal/reasons"
	"choir.example/internal/reasons/reasonpb"
	"choir.example/internal/sealedfile"
	"choir.example/node/internal/encodercache"
	"choir.example/node/internal/refusal"
	"choir.example/node/internal/transport"
	choirv1 "choir.example/proto/choir/v1"
)

// pollRequest returns a poll request with the node's state.
func (n *Node) pollRequest(finished []*choirv1.RoundKey) *choirv1.PollRequest {
	req := n.pollRequestDuringTask(finished)
	n.worker.AddToPoll(req)
	req.Keeps = n.jobsWithState()
	req.HasTrainer = n.trainer.Programs.HasTrainer()
	n.visit.Load().shorten(req)
	return req
}

// jobsWithState returns the names of the jobs for which the node keeps cached models, text
// encoders, column monitoring data or a training process. The node lists these jobs in each poll,
// and the reply names those whose data can be dropped.
func (n *Node) jobsWithState() []string {
	jobs := slices.Concat(n.cache.Jobs(), n.trainer.Columns.Running(), n.encoders.Jobs(),
		n.trainer.Runs.Jobs())
	slices.Sort(jobs)
	return slices.Compact(jobs)
}

// pollRequestDuringTask returns a poll request that is safe to build while a task is running.
// Unlike pollRequest, it omits the fields whose values the task modifies.
func (n *Node) pollRequestDuringTask(finished []*choirv1.RoundKey) *choirv1.PollRequest {
	req := &choirv1.PollRequest{
		Finished: finished, WaitMs: uint64(n.cfg.Poll.Milliseconds()), Versions: n.releases.Versions(),
		Resting: n.schedule.PauseReason() != "", Protocol: protocol.Current,
		Serving: n.releases.CanarySums(), Report: n.report(), Condition: n.condition(),
		Declined: n.sessions.Declines(), LastOrder: n.orders.LastAnnounced(),
	}
	req.Roster = n.member.KnownRoster()
	// The node may report the metrics of its releases only while it has a valid permission from a
	// coordinator. Permissions arrive in poll replies. If the node has none, ask the coordinator to
	// reply soon.
	if (len(req.Versions) > 0 || n.offersCodes()) && !n.permission.Load().isValid() {
		req.WaitMs = uint64(minPoll.Milliseconds())
	}
	if len(finished) > 0 {
		req.Done = finished[len(finished)-1]
	}
	return req
}

// poll long-polls a coordinator for work. It returns nil if the request becomes outdated or ctx is
// cancelled before a reply arrives.
func (n *Node) poll(ctx context.Context, finished []*choirv1.RoundKey) *pollResult {
	current, cancel := n.beforePoll(ctx)
	defer cancel()
	n.cancelPoll.Store(&cancel)
	awaited := n.awaitedPoll.Load()
	req := n.pollRequest(finished)
	if awaited != nil {
		req.WaitMs = uint64(minPoll.Milliseconds())
	}
	// Skip the poll if a masked update is already waiting to be uploaded. An update that becomes
	// ready after the call to beforePoll cancels the poll. This check catches an update that became
	// ready earlier.
	if n.sessions.NextUpload() != nil {
		return nil
	}
	current, stop := n.worker.UntilDataChange(current, req.Unfit)
	reply, err := n.client.Poll(current, req)
	stop()
	if err != nil {
		return nil
	}
	n.worker.AckPoll()
	n.handlePollReply(ctx, req, reply)
	if awaited != nil && n.awaitedPoll.CompareAndSwap(awaited, nil) {
		close(*awaited)
	}
	return &pollResult{req, reply}
}

// SendProposals searches the tables for new values of shareable columns, and waits until a
// coordinator has received them. A running node sends them without this call, which is for
// simulations that skip time. Calls must not overlap.
func (n *Node) SendProposals(ctx context.Context) error {
	n.trainer.Columns.RefreshProposals(ctx)
	if len(n.trainer.Columns.Proposals()) == 0 {
		return ctx.Err()
	}
	answered := make(chan struct{})
	n.awaitedPoll.Store(&answered)
	if cancel := n.cancelPoll.Load(); cancel != nil {
		(*cancel)()
	}
	select {
	case <-answered:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// dropEndedJobs removes the cached data of jobs that the poll reply lists as ended. It does nothing
// while a release is waiting to be installed, because the release's model is usually among the
// cached blobs.
func (n *Node) dropEndedJobs(req *choirv1.PollRequest, reply *choirv1.PollReply) {
	if n.releases.HasQueued() {
		return
	}
	for _, job := range reply.Forget {
		if slices.Contains(req.Keeps, job) {
			n.cache.Forget(job)
			n.encoders.Want(encodercache.Job(job))
			n.trainer.Columns.End(job)
		}
	}
}

// beforePoll renews the certificate if renewal is due, and returns a context for the poll. The
// context is cancelled when the next renewal is due. It is also cancelled when the node has a
// change to report about a release, a masked round, its value proposals or its schedule.
func (n *Node) beforePoll(ctx context.Context) (context.Context, context.CancelFunc) {
	n.member.RenewIfDue(ctx)
	n.member.WarnOfRootExpiry()
	due := max(n.member.RenewalDue().Sub(n.deps.Now()), n.client.Timeout(time.Second))
	ctx, cancel := context.WithTimeout(ctx, due)
	n.releases.OnChange(cancel)
	n.trainer.Columns.OnProposals(cancel)
	n.sessions.OnPending(cancel)
	release := context.AfterFunc(n.schedule.Unchanged(), cancel)
	return ctx, func() { release(); cancel() }
}

// handlePollReply processes everything in a poll reply except the task.
func (n *Node) handlePollReply(
	ctx context.Context, req *choirv1.PollRequest, reply *choirv1.PollReply,
) {
	n.visit.Load().noteReply()
	n.sessions.AckDeclines(req.Declined)
	n.updatePermission(req, reply)
	for _, e := range reply.Ended {
		switch {
		case e.Unknown:
			n.outbox.SettleMasked(e.Key, OutcomeUnknown, protocol.RoundTooOld)
		case e.Closed:
			n.outbox.SettleMasked(e.Key, OutcomeCounted, "")
		default:
			n.outbox.SettleMasked(e.Key, OutcomeUncounted, "")
		}
	}
	n.member.UpdateRoster(ctx, reply)
	n.officers.Update(reply.Officers)
	n.trainer.AllowMetrics(reply.Figures)
	n.trainer.Ledger.SetCap(reply.CapEpsilon, reply.CapDelta)
	n.orders.Notify(reply.Orders)
	n.witness.Notify(reply.Head)
	n.client.PreferAdvised(reply.Addresses)
	n.releases.HandlePollReply(req.Versions, reply)
	known := func(r *choirv1.ReleaseRef) bool { return r.Version <= req.Versions[r.Model] }
	// If the reply announces a release that the node already has, wait before polling again.
	// Otherwise a faulty coordinator could cause a busy loop by announcing that release in every
	// reply.
	if slices.ContainsFunc(reply.Releases, known) {
		reply.ComeBackMs = max(reply.ComeBackMs, uint64(n.cfg.Poll.Milliseconds()))
	}
}

// waitIdle sleeps after a poll that led to no completed work. It returns early if the node has news
// that a round may be waiting for. That is the case if the node has declined a task or has a masked
// update to send, or if Pause, TrainNow or Resume is called.
func (n *Node) waitIdle(ctx, sameMode context.Context, reply *choirv1.PollReply) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(sameMode, cancel)()
	n.sessions.OnPending(cancel)
	if !n.worker.HasPending() {
		// If ctx is cancelled during the pause, the caller detects that.
		_ = pause.For(ctx, idleDelay(reply))
	}
}

// idleDelay returns how long to sleep after a poll that led to no completed work. It is the delay
// that the coordinator requested, but at least transport.MinBackoff, to avoid a busy loop.
func idleDelay(reply *choirv1.PollReply) time.Duration {
	return max(time.Duration(min(reply.ComeBackMs, 30_000))*time.Millisecond, transport.MinBackoff)
}

// report returns the information about the node that operators can see.
func (n *Node) report() *choirv1.NodeReport {
	r := &choirv1.NodeReport{Version: n.deps.Version, Predicts: n.server != nil,
		Models: n.modelReports(), Damage: n.publicDamage(),
		Mended: len(sealedfile.Repairs(n.cfg.Dir)) > 0, OddColumns: n.outlierColumns()}
	if why := n.releaseError(); why != nil {
		r.Trouble, r.TroubleCause = reasonpb.Encode(why.Public)
	}
	if n.witness.Fork() != "" {
		r.Trouble, r.TroubleCause = reasonpb.Encode(reasons.New(reasons.SawFork))
	}
	if r.Predicts {
		r.OnlyModels = n.cfg.models()
	}
	return r
}

// releaseError returns the reason why the node cannot install releases, or nil if it can.
func (n *Node) releaseError() *refusal.Error {
	return cmp.Or(n.damageToReleases(), n.member.Err(), n.releases.Err())
}
