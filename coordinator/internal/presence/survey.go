package presence

import (
	"context"
	"time"

	"choir.example/coordinator/internal/attempt"
	"choir.example/coordinator/state"
	"choir.example/internal/protocol"
	"choir.example/internal/reasons/reasonpb"
	choirv1 "choir.example/proto/choir/v1"
)

// Peers asks the other coordinators. It returns their replies by name, and does not wait for a
// coordinator that hangs.
type Peers interface {
	AskResponsive(
		ctx context.Context, voters []state.Coordinator, req *choirv1.PresenceRequest,
	) map[string]*choirv1.PresenceReply
}

// Survey asks all coordinators which nodes they heard within a time and which cannot take part
// in a job.
func (p *Tracker) Survey(
	ctx context.Context, s *state.State, job string, within time.Duration,
) Statuses {
	all := p.Recent(p.cfg.Now(), within, job)
	for peer, reply := range p.cfg.Peers.AskResponsive(ctx, s.Coordinators,
		&choirv1.PresenceRequest{Job: job, SeenMs: uint64(within / time.Millisecond)}) {
		all.mergeReply(peer, reply)
	}
	all.dropOutdated(s.Jobs[job])
	all.markBroken(s.Jobs[job])
	return all
}

// dropOutdated drops what nodes hold against a job as it was before an update, which may have cured
// the cause. They are invited once more, and judge anew. j may be nil.
func (s Statuses) dropOutdated(j *state.Job) {
	for node, one := range s {
		if j != nil && one.unfitTerms != "" && one.unfitTerms != string(j.Terms[:]) {
			one.Unfit, one.Spent, one.Preparing = nil, false, false
			s[node] = one
		}
	}
}

// PresentNodes returns the present nodes and the newest protocol version that each speaks.
func (p *Tracker) PresentNodes(ctx context.Context, s *state.State) map[string]uint32 {
	out := map[string]uint32{}
	for name, one := range p.Survey(ctx, s, "", 0) {
		if one.Present() {
			out[name] = one.Protocol
		}
	}
	return out
}

// Fleet asks all coordinators for every node that they remember, with its report.
func (p *Tracker) Fleet(ctx context.Context, s *state.State) Statuses {
	all := p.Recent(p.cfg.Now(), Retention, "")
	for peer, reply := range p.cfg.Peers.AskResponsive(ctx, s.Coordinators,
		&choirv1.PresenceRequest{Reports: true, SeenMs: uint64(Retention / time.Millisecond)}) {
		all.mergeReply(peer, reply)
	}
	return all
}

// cohortView is what coordinators know of the nodes of an open attempt.
type cohortView struct {
	declined []string // at other coordinators
	nodes    Statuses
}

// surveyCohort asks the other coordinators which nodes declined an open attempt, how far the others
// are, and which have left since it opened. Calls from before the attempt do not count: the node
// may have got its task from a coordinator that is gone.
func (p *Tracker) surveyCohort(
	ctx context.Context, s *state.State, id attempt.ID, open time.Duration,
) cohortView {
	within := open + ReturnWindow
	v := cohortView{nodes: p.Recent(p.cfg.Now(), within, id.Job)}
	for peer, reply := range p.cfg.Peers.AskResponsive(ctx, s.Coordinators,
		&choirv1.PresenceRequest{Declined: id.Key(), Job: id.Job,
			SeenMs: uint64(within / time.Millisecond)}) {
		v.declined = append(v.declined, reply.Declining...)
		v.nodes.mergeReply(peer, reply)
	}
	for name, one := range v.nodes {
		if one.Left && (one.Restored || one.Ago > within || p.cfg.Experiment) {
			one.Left = false
			v.nodes[name] = one
		}
	}
	return v
}

// FillReply adds to a reply what another coordinator asks about nodes and their declines.
func (p *Tracker) FillReply(req *choirv1.PresenceRequest, reply *choirv1.PresenceReply) {
	if req.Declined != nil {
		id := attempt.Of(req.Declined)
		reply.Used, reply.Declined = p.Declines.unmasked(id), p.Declines.reasons(id)
		reply.Declining = p.Declines.Nodes(id)
	}
	within := time.Duration(req.SeenMs) * time.Millisecond
	for name, one := range p.Recent(p.cfg.Now(), within, req.Job) {
		if req.Declined != nil && one.Restored {
			continue // an earlier process heard the node, so that says nothing about this attempt
		}
		reported := &choirv1.Sighting{
			Node: name, AgoMs: uint64((one.Ago + time.Millisecond - 1) / time.Millisecond),
			Protocol: one.Protocol, Working: one.Working, Left: one.Left,
			Spent: one.Spent, Resting: one.Resting, UnfitTerms: []byte(one.unfitTerms),
			Preparing: one.Preparing,
		}
		reported.Unfit, reported.UnfitCause = reasonpb.Encode(one.Unfit)
		if req.Job != "" {
			reported.Progress, reported.StalledMs = one.Progress, uint64(one.Stalled/time.Millisecond)
		}
		if req.Reports {
			reported.Report, reported.CertificateExpiresMs = one.Report, one.Expires
			reported.ReportAgoMs = uint64(one.reportAgo.Milliseconds())
			reported.ConditionDigest = one.condition.digest
			reported.ConditionAgoMs = uint64(one.condition.ago.Milliseconds())
		}
		reply.Sightings = append(reply.Sightings, reported)
		if one.Present() {
			reply.Nodes = append(reply.Nodes, name) // older coordinators read this
		}
	}
}

// mergeReply merges everything that another coordinator knows.
func (s Statuses) mergeReply(peer string, reply *choirv1.PresenceReply) {
	for _, x := range reply.Sightings {
		s.merge(x.Node, Status{
			Ago: time.Duration(x.AgoMs) * time.Millisecond, Protocol: protocol.Of(x.Protocol),
			Working: x.Working, Left: x.Left, Spent: x.Spent,
			Unfit:  sanitize(x.Unfit, x.UnfitCause),
			Report: x.Report, Expires: x.CertificateExpiresMs, Resting: x.Resting,
			unfitTerms: string(x.UnfitTerms), Preparing: x.Preparing,
			reportAgo: time.Duration(x.ReportAgoMs) * time.Millisecond,
			condition: conditionRef{x.ConditionDigest,
				time.Duration(x.ConditionAgoMs) * time.Millisecond, peer},
			Progress: x.Progress, Stalled: time.Duration(x.StalledMs) * time.Millisecond,
		})
	}
	if reply.Protocol == 0 { // older coordinators only list the present nodes
		for _, name := range reply.Nodes {
			s.merge(name, Status{Protocol: protocol.Oldest})
		}
	}
}
