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

// request returns a poll request with the node's state.
func (n *Node) request(finished []*choirv1.RoundKey) *choirv1.PollRequest {
	req := n.requestDuringTask(finished)
	n.worker.AddToPoll(req)
	req.Keeps = n.keeps()
	return req
}

// keeps returns the jobs of which the node keeps something.
func (n *Node) keeps() []string {
	jobs := slices.Concat(n.cache.Jobs(), n.trainer.Columns.Running(), n.encoders.Jobs())
	slices.Sort(jobs)
	return slices.Compact(jobs)
}

// requestDuringTask returns a request without the state that a task changes.
func (n *Node) requestDuringTask(finished []*choirv1.RoundKey) *choirv1.PollRequest {
	req := &choirv1.PollRequest{
		Finished: finished, WaitMs: uint64(n.cfg.Poll.Milliseconds()), Versions: n.releases.Versions(),
		Resting: n.schedule.Rests() != "", Protocol: protocol.Current,
		Serving: n.releases.CanarySums(), Report: n.report(), Condition: n.condition(),
		Declined: n.sessions.Declines(), LastOrder: n.orders.LastHeard(),
	}
	req.Roster = n.member.KnownRoster()
	if len(req.Versions) > 0 && !n.permission.Load().holds() { // the full report needs a reply first
		req.WaitMs = uint64(minPoll.Milliseconds())
	}
	if len(finished) > 0 {
		req.Done = finished[len(finished)-1]
	}
	return req
}

// poll asks for work until there is an answer, the request is no longer true, or ctx ends. In the
// last two cases it returns nil.
func (n *Node) poll(ctx context.Context, finished []*choirv1.RoundKey) *answeredPoll {
	current, cancel := n.beforePoll(ctx)
	defer cancel()
	req := n.request(finished)
	if n.sessions.Upload() != nil { // it came before the poll could be ended
		return nil
	}
	current, stop := n.worker.UntilDataChange(current, req.Unfit)
	reply, err := n.client.Poll(current, req)
	stop()
	if err != nil {
		return nil
	}
	n.worker.PollAnswered()
	n.hear(ctx, req, reply)
	return &answeredPoll{req, reply}
}

// forgetEnded removes the kept blobs of jobs that have ended. While the node has a release to take
// it waits, because that is usually one of the candidates.
func (n *Node) forgetEnded(req *choirv1.PollRequest, reply *choirv1.PollReply) {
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
	due := max(n.member.RenewalDue().Sub(n.deps.Now()), n.client.Patience(time.Second))
	ctx, cancel := context.WithTimeout(ctx, due)
	n.releases.OnNews(cancel)
	n.sessions.OnNews(cancel)
	release := context.AfterFunc(n.schedule.Unchanged(), cancel)
	return ctx, func() { release(); cancel() }
}

// hear takes what a reply says apart from tasks.
func (n *Node) hear(ctx context.Context, req *choirv1.PollRequest, reply *choirv1.PollReply) {
	n.sessions.Heard(req.Declined)
	n.hearPermission(req, reply)
	for _, e := range reply.Ended {
		outcome := OutcomeUncounted
		if e.Closed {
			outcome = OutcomeCounted
		}
		n.outbox.SettleMasked(e.Key, outcome, "")
	}
	n.member.UpdateRoster(ctx, reply)
	n.officers.Update(reply.Officers)
	n.trainer.AllowFigures(reply.Figures)
	n.orders.Hear(reply.Orders)
	n.witness.Hear(reply.Head)
	n.client.TakeAdvice(reply.Addresses)
	n.releases.Hear(req.Versions, reply)
	known := func(r *choirv1.ReleaseRef) bool { return r.Version <= req.Versions[r.Model] }
	if slices.ContainsFunc(reply.Releases, known) { // a faulty coordinator would repeat it at once
		reply.ComeBackMs = max(reply.ComeBackMs, uint64(n.cfg.Poll.Milliseconds()))
	}
}

// rest waits after a poll without finished work, unless something must be sent: a round may wait
// for a decline, a masked update or the node's new mode.
func (n *Node) rest(ctx, sameMode context.Context, reply *choirv1.PollReply) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(sameMode, cancel)()
	n.sessions.OnNews(cancel)
	if !n.worker.HasNews() {
		_ = pause.For(ctx, idle(reply)) // the caller checks its own context
	}
}

// idle returns how long to wait after a poll without finished work: as long as the coordinator
// asked, but at least transport.FirstBackoff, so that the node does not spin.
func idle(reply *choirv1.PollReply) time.Duration {
	return max(time.Duration(min(reply.ComeBackMs, 30_000))*time.Millisecond, transport.FirstBackoff)
}

// report returns what operators see of the node.
func (n *Node) report() *choirv1.NodeReport {
	r := &choirv1.NodeReport{Version: n.deps.Version, Predicts: n.server != nil,
		Models: n.modelReports(), Damage: n.publicDamage(),
		Mended: len(sealedfile.Repairs(n.cfg.Dir)) > 0, OddColumns: n.oddColumns()}
	if why := n.releaseTrouble(); why != nil {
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

// releaseTrouble explains why the node cannot take releases, nil if it can.
func (n *Node) releaseTrouble() *refusal.Error {
	return cmp.Or(n.damageToReleases(), n.member.Trouble(), n.releases.Trouble())
}
