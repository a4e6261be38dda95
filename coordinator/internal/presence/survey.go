package presence

import (
	"context"
	"time"

	"choir.example/coordinator/internal/attempt"
	"choir.example/internal/reasons/reasonpb"
	"choir.example/internal/state"
	choirv1 "choir.example/proto/choir/v1"
)

// Peers sends a request to the other coordinators. AskResponsive returns their replies keyed by
// coordinator name, and does not wait for unresponsive coordinators.
type Peers interface {
	AskResponsive(
		ctx context.Context, voters []state.Coordinator, req *choirv1.PresenceRequest,
	) map[string]*choirv1.PresenceReply
}

// Survey returns the status of the nodes that any coordinator has seen within the given time,
// including whether each node can participate in the given job.
func (p *Tracker) Survey(
	ctx context.Context, s *state.State, job string, within time.Duration,
) Statuses {
	all := p.Recent(p.cfg.Now(), within, job)
	for peer, reply := range p.cfg.Peers.AskResponsive(ctx, s.Coordinators,
		&choirv1.PresenceRequest{Job: job, SeenMs: uint64(within / time.Millisecond)}) {
		all.mergeReply(peer, reply)
	}
	if j := s.Jobs[job]; j != nil && !j.Declared().Devices {
		all.dropDevices()
	}
	all.dropOutdated(s.Jobs[job])
	all.markBroken(s.Jobs[job])
	return all
}

// dropOutdated clears a node's reason for not participating in job j if the job terms have changed
// since the node reported that reason. The change may have removed the cause. The node is then
// invited again and checks the new terms. j may be nil.
func (s Statuses) dropOutdated(j *state.Job) {
	for node, one := range s {
		if j != nil && one.unfitTerms != "" && one.unfitTerms != string(j.Revision()) {
			one.Unfit, one.Spent, one.Preparing = nil, false, false
			s[node] = one
		}
	}
}

// PresentNodes returns the nodes that are online and can be given a task, each with the newest
// protocol version that it supports.
func (p *Tracker) PresentNodes(ctx context.Context, s *state.State) map[string]uint32 {
	out := map[string]uint32{}
	for name, one := range p.Survey(ctx, s, "", 0) {
		if one.Present() {
			out[name] = one.Protocol
		}
	}
	return out
}

// Fleet returns the status and report of every node that any coordinator has seen within Retention.
// It omits devices.
func (p *Tracker) Fleet(ctx context.Context, s *state.State) Statuses {
	all := p.Recent(p.cfg.Now(), Retention, "")
	all.dropDevices()
	for peer, reply := range p.cfg.Peers.AskResponsive(ctx, s.Coordinators,
		&choirv1.PresenceRequest{Reports: true, SeenMs: uint64(Retention / time.Millisecond)}) {
		all.mergeReply(peer, reply)
	}
	return all
}

// cohortView is the coordinators' combined view of the nodes in an open attempt.
type cohortView struct {
	// `declined` lists the nodes that have declined the attempt, according to the other
	// coordinators.
	declined []string
	nodes    Statuses
}

// surveyCohort asks all coordinators about the nodes of an open attempt: which nodes have declined,
// which have left, and how far the rest have progressed.
//
// A node is not marked as having left if it was last seen before the attempt opened. It may have
// received its task from a coordinator that has since failed, and may still be working.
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

// FillReply fills in reply with the node statuses and declines that another coordinator requests in
// req.
func (p *Tracker) FillReply(req *choirv1.PresenceRequest, reply *choirv1.PresenceReply) {
	if req.Declined != nil {
		id := attempt.Of(req.Declined)
		reply.Used, reply.Declined = p.Declines.unmasked(id), p.Declines.reasons(id)
		reply.Declining = p.Declines.Nodes(id)
	}
	within := time.Duration(req.SeenMs) * time.Millisecond
	recent := p.Recent(p.cfg.Now(), within, req.Job)
	if req.Reports {
		recent.dropDevices()
	}
	for name, one := range recent {
		if req.Declined != nil && one.Restored {
			// The node has not made contact since this coordinator restarted. Its status was loaded
			// from disk, and says nothing about the attempt that the request asks about.
			continue
		}
		reported := &choirv1.Sighting{
			Node: name, AgoMs: uint64((one.Ago + time.Millisecond - 1) / time.Millisecond),
			Protocol: one.Protocol, Working: one.Working, Left: one.Left,
			Spent: one.Spent, Resting: one.Resting, UnfitTerms: []byte(one.unfitTerms),
			Preparing: one.Preparing, ImportAlerts: one.ImportAlerts,
			ConditionAgoMs: uint64(one.condition.ago.Milliseconds()),
		}
		reported.Unfit, reported.UnfitCause = reasonpb.Encode(one.Unfit)
		if req.Job != "" {
			reported.Progress, reported.StalledMs = one.Progress, uint64(one.Stalled/time.Millisecond)
		}
		if req.Reports {
			reported.Report, reported.CertificateExpiresMs = one.Report, one.Expires
			reported.ReportAgoMs = uint64(one.reportAgo.Milliseconds())
			reported.ConditionDigest = one.condition.digest
		}
		reply.Sightings = append(reply.Sightings, reported)
	}
}

// mergeReply merges all node statuses from another coordinator's reply into s.
func (s Statuses) mergeReply(peer string, reply *choirv1.PresenceReply) {
	for _, x := range reply.Sightings {
		s.merge(x.Node, Status{
			Ago: time.Duration(x.AgoMs) * time.Millisecond, Protocol: x.Protocol,
			Working: x.Working, Left: x.Left, Spent: x.Spent,
			Unfit:  sanitize(x.Unfit, x.UnfitCause),
			Report: x.Report, Expires: x.CertificateExpiresMs, Resting: x.Resting,
			unfitTerms: string(x.UnfitTerms), Preparing: x.Preparing, ImportAlerts: x.ImportAlerts,
			reportAgo: time.Duration(x.ReportAgoMs) * time.Millisecond,
			condition: conditionRef{x.ConditionDigest,
				time.Duration(x.ConditionAgoMs) * time.Millisecond, peer},
			Progress: x.Progress, Stalled: time.Duration(x.StalledMs) * time.Millisecond,
		})
	}
}
