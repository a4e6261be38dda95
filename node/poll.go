package node

import (
	"context"
	"slices"
	"time"

	"choir.example/internal/pause"
	"choir.example/internal/protocol"
	"choir.example/node/internal/transport"
	choirv1 "choir.example/proto/choir/v1"

	"google.golang.org/protobuf/proto"
)

// maxFinished is the maximum number of jobs in a poll.
const maxFinished = 64

// finish records the last finished attempt of a job. The latest one is last.
func finish(finished []*choirv1.RoundKey, key *choirv1.RoundKey) []*choirv1.RoundKey {
	finished = slices.DeleteFunc(finished,
		func(k *choirv1.RoundKey) bool { return k.GetJob() == key.GetJob() })
	return append(finished[max(0, len(finished)-maxFinished+1):], key)
}

// request returns a poll request with the node's state.
func (n *Node) request(finished []*choirv1.RoundKey) *choirv1.PollRequest {
	req := n.requestDuringTask(finished)
	if len(n.inDoubt) > 0 {
		req.WaitMs = 0
	}
	req.Declined = append(req.Declined, n.declined...)
	req.Uncertain = n.trainer.strategyState.unsettledKeys()
	for _, key := range n.journal.received() {
		if !proto.Equal(key, n.trainer.strategyState.unsettled[key.Job]) {
			req.Uncertain = append(req.Uncertain, key)
		}
	}
	req.Keeps = n.keptJobs()
	n.unfitJobs, req.Unfit = n.checkUnfitJobs()
	return req
}

// requestDuringTask returns a request without the state that a task changes.
func (n *Node) requestDuringTask(finished []*choirv1.RoundKey) *choirv1.PollRequest {
	req := &choirv1.PollRequest{
		Finished: finished, WaitMs: uint64(n.cfg.Poll.Milliseconds()), Versions: n.releaseVersions(),
		Resting: n.rests() != "", Protocol: protocol.Current, Serving: n.serving(), Report: n.report(),
		Declined: n.sessions.Declines(), LastOrder: n.orders.LastHeard(),
	}
	req.Roster = n.member.KnownRoster()
	if len(finished) > 0 {
		req.Done = finished[len(finished)-1]
	}
	return req
}

// poll asks for work until there is an answer, the request is no longer true, or ctx ends.
func (n *Node) poll(ctx context.Context, finished []*choirv1.RoundKey) (*choirv1.PollReply, error) {
	current, cancel := n.beforePoll(ctx)
	defer cancel()
	req := n.request(finished)
	if n.sessions.Upload() != nil { // it came before the poll could be ended
		return nil, context.Canceled
	}
	current, stop := n.untilDataChange(current, req.Unfit)
	reply, err := n.client.Poll(current, req)
	stop()
	if err == nil {
		n.declined = nil
		n.hear(ctx, req, reply)
		n.forgetKept(slices.DeleteFunc(reply.Forget,
			func(job string) bool { return !slices.Contains(req.Keeps, job) }))
	}
	return reply, err
}

// beforePoll renews the certificate if that is due. It returns a context for the poll, which ends
// when the next renewal is due, or when the node has news about a release, a masked round or its
// duty.
func (n *Node) beforePoll(ctx context.Context) (context.Context, context.CancelFunc) {
	n.member.RenewIfDue(ctx)
	n.member.WarnOfRootExpiry()
	due := max(n.member.RenewalDue().Sub(n.deps.Now()), n.client.Patience(time.Second))
	ctx, cancel := context.WithTimeout(ctx, due)
	n.offers.onNews(cancel)
	n.sessions.OnNews(cancel)
	release := context.AfterFunc(n.duty.unchanged(), cancel)
	return ctx, func() { release(); cancel() }
}

// hear takes what a reply says apart from tasks.
func (n *Node) hear(ctx context.Context, req *choirv1.PollRequest, reply *choirv1.PollReply) {
	n.sessions.Heard(req.Declined)
	for _, e := range reply.Ended {
		outcome := OutcomeUncounted
		if e.Closed {
			outcome = OutcomeCounted
		}
		n.settleMasked(e.Key, outcome, "")
	}
	n.member.UpdateRoster(ctx, reply)
	n.officers.Update(reply.Officers)
	n.orders.Hear(reply.Orders)
	n.witness.Hear(reply.Head)
	n.client.TakeAdvice(reply.Addresses)
	n.offers.take(req.Versions, reply, n.id.Roster.Version())
	n.measure(reply.Canaries)
	known := func(r *choirv1.ReleaseRef) bool { return r.Version <= req.Versions[r.Model] }
	if slices.ContainsFunc(reply.Releases, known) { // a faulty coordinator would repeat it at once
		reply.ComeBackMs = max(reply.ComeBackMs, uint64(n.cfg.Poll.Milliseconds()))
	}
}

// rest waits after a poll without finished work, unless something must be sent: a round may wait
// for a decline, a masked update or the node's new duty.
func (n *Node) rest(ctx, sameDuty context.Context, reply *choirv1.PollReply) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(sameDuty, cancel)()
	n.sessions.OnNews(cancel)
	if len(n.declined)+len(n.sessions.Declines()) == 0 && n.sessions.Upload() == nil {
		_ = pause.For(ctx, idle(reply)) // the caller checks its own context
	}
}

// idle returns how long to wait after a poll without finished work: as long as the coordinator
// asked, but at least firstBackoff, so that the node does not spin.
func idle(reply *choirv1.PollReply) time.Duration {
	return max(time.Duration(min(reply.ComeBackMs, 30_000))*time.Millisecond, transport.FirstBackoff)
}
