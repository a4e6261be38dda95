package coordinator

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"choir.example/coordinator/internal/presence"
	"choir.example/coordinator/state"
	"choir.example/internal/job/protect"
	"choir.example/internal/present/rollout"
	"choir.example/internal/protocol"
	"choir.example/internal/reasons"
	"choir.example/internal/reasons/reasonpb"
	"choir.example/privacy/audit"
	choirv1 "choir.example/proto/choir/v1"

	"google.golang.org/protobuf/proto"
)

const (
	maxReportedModels = 64      // a report with so many models may lack others
	nodePageBytes     = 3 << 20 // a message may have 4 MiB
)

// nodeStatuses describes the named nodes by what all coordinators have heard from them, with their
// releases of the given models. Commands, console and metrics all show this.
func (c *Coordinator) nodeStatuses(
	ctx context.Context, s *state.State, names, models []string,
) []*choirv1.NodeStatus {
	return c.describeNodes(s, c.presence.Fleet(ctx, s), names, models)
}

func (c *Coordinator) describeNodes(
	s *state.State, fleet presence.Statuses, names, models []string,
) (out []*choirv1.NodeStatus) {
	now := c.deps.Now()
	models = slices.DeleteFunc(slices.Clone(models), func(m string) bool { return !servable(s, m) })
	spending := s.Ledger.Spending(names, protect.TotalsDelta(s.Policy.Delta))
	for i, name := range names {
		n := s.Nodes[name]
		seen, heard := fleet[name]
		one := &choirv1.NodeStatus{Name: name, Labels: n.Labels, Key: n.Key, Revoked: n.Revoked,
			Spent: n.Spent, Token: n.Token, Report: seen.Report, CertificateExpiresMs: seen.Expires}
		addSpending(one, spending[i])
		one.Withdrawn = n.Withdrawn > 0
		if heard {
			one.LastContactMs = now.Add(-seen.Ago).UnixMilli()
		}
		if fleet.Present(name) {
			one.Present, one.Protocol = !n.Revoked, seen.Protocol
		} else if seen.Resting && !n.Revoked {
			one.Resting, one.Protocol = true, seen.Protocol
		}
		for _, model := range models {
			if !n.Revoked {
				one.Uptake = append(one.Uptake, rolloutStatus(s, model, one))
			}
		}
		out = append(out, one)
	}
	return out
}

func addSpending(n *choirv1.NodeStatus, s audit.Spending) {
	n.Epsilon, n.EpsilonOfNewRows = s.Epsilon, s.Base
	for _, p := range s.Periods {
		n.Periods = append(n.Periods,
			&choirv1.SpentPeriod{FromDay: int32(p.From), ToDay: int32(p.To), Epsilon: p.Epsilon})
	}
}

func modelNames(s *state.State) []string { return slices.Sorted(maps.Keys(s.Releases)) }

// servable reports whether a model has a published release, and a schema that tells its inputs.
func servable(s *state.State, model string) bool {
	newest, ok := s.Newest(model)
	j := s.Jobs[newest.Job]
	return ok && (j == nil || len(j.MustSpec().Schema) > 0)
}

// rolloutStatus compares what a node reports about a model with the release that is meant for it.
func rolloutStatus(s *state.State, model string, n *choirv1.NodeStatus) *choirv1.Uptake {
	due := targetRelease(s, model, n.Name)
	lastReported, known := modelReport(n.Report, model)
	u := &choirv1.Uptake{Model: model, Version: lastReported.GetVersion(), Due: due.Version,
		VerifiedOnly: lastReported.GetVerifiedOnly(), Unreported: !known}
	switch lost := lostRecall(s, model, lastReported); {
	case lost > 0:
		u.State, u.Reason = rollout.Blocked, fmt.Sprintf("a restore lost the recall of release %d; "+
			"repeat choir model recall %s --version %[1]d", lost, model)
	case n.Report != nil && !n.Report.Predicts:
		u.State = rollout.Unused
	case len(n.Report.GetOnlyModels()) > 0 && !slices.Contains(n.Report.OnlyModels, model):
		u.State, u.Reason = rollout.Unused, "serves other models only, by its configuration"
	case (n.Present || n.Resting) && protocol.Of(due.Protocol) > n.Protocol:
		u.State, u.Reason = rollout.Blocked, "its program is too old for this release; upgrade it"
	case !known:
		u.State = rollout.Unknown
	case u.Version == u.Due:
		u.State = rollout.Current
		if lastReported.GetOffered() == 0 {
			u.Reason = reasonpb.Of(lastReported).String()
		}
	case u.Version > u.Due:
		u.State = rollout.Withdrawn
	case n.Report.Trouble != "":
		setBlocked(u, reasonpb.Trouble(n.Report))
	case lastReported.GetOffered() >= u.Due && lastReported.GetReason() != "":
		setBlocked(u, reasonpb.Of(lastReported))
	default:
		u.State = rollout.Behind
	}
	return u
}

// setBlocked records why a node does not take a release. The text is in the present wording, which
// cannot be decoded, so it needs a cause even if the report had none.
func setBlocked(u *choirv1.Uptake, why *reasons.Reason) {
	u.State, u.Reason = rollout.Blocked, why.String()
	_, u.Cause = reasonpb.Encode(why)
}

// lostRecall returns a release that a node knows as recalled and the log does not, or 0.
func lostRecall(s *state.State, model string, lastReported *choirv1.ModelReport) uint64 {
	for _, version := range lastReported.GetRecalled() {
		r, _ := s.Release(model, version)
		if len(s.Restored.Numbers) > 0 && s.Orders.Recalling(model, version, r.Blobs()...) == nil {
			return version
		}
	}
	return 0
}

// targetRelease is the release of a model that is meant for a node; its version is 0 if none is.
func targetRelease(s *state.State, model, node string) state.Release {
	for _, r := range slices.Backward(s.Releases[model]) {
		if r.Ends(node) {
			break
		}
		if !r.Deleted && r.Withheld() == "" && r.Gets(node) {
			return r
		}
	}
	return state.Release{}
}

// modelReport returns what a report says about a model. nil and true mean that the node has no
// release.
func modelReport(
	r *choirv1.NodeReport, model string,
) (lastReported *choirv1.ModelReport, known bool) {
	for _, m := range r.GetModels() {
		if m.Model == model {
			return m, true
		}
	}
	return nil, r != nil && len(r.Models) < maxReportedModels
}

// truncateNodes keeps a list of nodes within one message. It ends a page early; a caller that reads
// no pages gets all nodes, but no reports.
func truncateNodes(reply *choirv1.ListNodesReply, paged bool) {
	size := 0
	over := slices.IndexFunc(reply.Nodes, func(n *choirv1.NodeStatus) bool {
		size += proto.Size(n)
		return size > nodePageBytes
	})
	switch {
	case over < 0:
	case paged && over > 0:
		reply.Nodes, reply.NextPageToken = reply.Nodes[:over], reply.Nodes[over-1].Name
	default:
		for _, n := range reply.Nodes {
			n.Report, n.Uptake, n.Periods = nil, nil, nil
		}
	}
}

// canaryNote says that a resting job's release waits for a person.
func canaryNote(s *state.State, j *state.Job) *reasons.Reason {
	if j.Shown() != state.JobResting {
		return nil
	}
	r, ok := s.Newest(j.MustSpec().Model)
	if !ok || !r.IsCanary() || r.Deleted {
		return nil
	}
	return reasons.Plain(fmt.Sprintf("release %d is a canary: the other nodes keep release %d "+
		"until a person runs choir model promote %s", r.Version, r.Canary.After, r.Model))
}
