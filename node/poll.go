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
	return req
}

// jobsWithState returns the jobs of which the node keeps something.
func (n *Node) jobsWithState() []string {
	jobs := slices.Concat(n.cache.Jobs(), n.trainer.Columns.Running(), n.encoders.Jobs())
	slices.Sort(jobs)
	return slices.Compact(jobs)
}

// pollRequestDuringTask returns a request without the state that a task changes.
func (n *Node) pollRequestDuringTask(finished []*choirv1.RoundKey) *choirv1.PollRequest {
	req := &choirv1.PollRequest{
		Finished: finished, WaitMs: uint64(n.cfg.Poll.Milliseconds()), Versions: n.releases.Versions(),
		Resting: n.schedule.PauseReason() != "", Protocol: protocol.Current,
		Serving: n.releases.CanarySums(), Report: n.report(), Condition: n.condition(),
		Declined: n.sessions.Declines(), LastOrder: n.orders.LastAnnounced(),
	}
	req.Roster = n.member.KnownRoster()
	if len(req.Versions) > 0 && !n.permission.Load().isValid() { // the full report needs a reply first
		req.WaitMs = uint64(minPoll.Milliseconds())
	}
	if len(finished) > 0 {
		req.Done = finished[len(finished)-1]
	}
	return req
}

// poll asks for work until there is an answer, the request is no longer true, or ctx ends. In the
// last two cases it returns nil.
func (n *Node) poll(ctx context.Context, finished []*choirv1.RoundKey) *pollResult {
	current, cancel := n.beforePoll(ctx)
	defer cancel()
	req := n.pollRequest(finished)
	if n.sessions.NextUpload() != nil { // it came before the poll could be ended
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
	return &pollResult{req, reply}
}

// dropEndedJobs removes the kept blobs of jobs that have ended. While the node has a release to
// take it waits, because that is usually one of the candidates.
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

// beforePoll renews the certificate if that is due. It returns a context for the poll, which ends
// when the next renewal is due, or when the node has news about a release, a masked round or its
// schedule.
func (n *Node) beforePoll(ctx context.Context) (context.Context, context.CancelFunc) {
	n.member.RenewIfDue(ctx)
	n.member.WarnOfRootExpiry()
	due := max(n.member.RenewalDue().Sub(n.deps.Now()), n.client.Timeout(time.Second))
	ctx, cancel := context.WithTimeout(ctx, due)
	n.releases.OnChange(cancel)
	n.sessions.OnPending(cancel)
	release := context.AfterFunc(n.schedule.Unchanged(), cancel)
	return ctx, func() { release(); cancel() }
}

// handlePollReply takes what a reply says apart from tasks.
func (n *Node) handlePollReply(
	ctx context.Context, req *choirv1.PollRequest, reply *choirv1.PollReply,
) {
	n.sessions.AckDeclines(req.Declined)
	n.updatePermission(req, reply)
	for _, e := range reply.Ended {
		outcome := OutcomeUncounted
		if e.Closed {
			outcome = OutcomeCounted
		}
		n.outbox.SettleMasked(e.Key, outcome, "")
	}
	n.member.UpdateRoster(ctx, reply)
	n.officers.Update(reply.Officers)
	n.trainer.AllowMetrics(reply.Figures)
	n.orders.Notify(reply.Orders)
	n.witness.Notify(reply.Head)
	n.client.PreferAdvised(reply.Addresses)
	n.releases.HandlePollReply(req.Versions, reply)
	known := func(r *choirv1.ReleaseRef) bool { return r.Version <= req.Versions[r.Model] }
	if slices.ContainsFunc(reply.Releases, known) { // a faulty coordinator would repeat it at once
		reply.ComeBackMs = max(reply.ComeBackMs, uint64(n.cfg.Poll.Milliseconds()))
	}
}

// waitIdle waits after a poll without finished work, unless something must be sent: a round may
// wait for a decline, a masked update or the node's new mode.
func (n *Node) waitIdle(ctx, sameMode context.Context, reply *choirv1.PollReply) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(sameMode, cancel)()
	n.sessions.OnPending(cancel)
	if !n.worker.HasPending() {
		_ = pause.For(ctx, idleDelay(reply)) // the caller checks its own context
	}
}

// idleDelay returns how long to wait after a poll without finished work: as long as the coordinator
// asked, but at least transport.MinBackoff, so that the node does not spin.
func idleDelay(reply *choirv1.PollReply) time.Duration {
	return max(time.Duration(min(reply.ComeBackMs, 30_000))*time.Millisecond, transport.MinBackoff)
}

// report returns what operators see of the node.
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

// releaseError explains why the node cannot take releases, nil if it can.
func (n *Node) releaseError() *refusal.Error {
	return cmp.Or(n.damageToReleases(), n.member.Err(), n.releases.Err())
}
