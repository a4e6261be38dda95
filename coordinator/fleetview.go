package coordinator

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"choir.example/coordinator/internal/presence"
	"choir.example/internal/job/protect"
	"choir.example/internal/present/advice"
	"choir.example/internal/present/rollout"
	"choir.example/internal/protocol"
	"choir.example/internal/reasons"
	"choir.example/internal/reasons/reasonpb"
	"choir.example/internal/state"
	"choir.example/privacy/audit"
	choirv1 "choir.example/proto/choir/v1"

	"google.golang.org/protobuf/proto"
)

const (
	// maxReportedModels is the maximum number of models in a node's status report. If a report
	// lists this many, the node may have further models that were omitted.
	maxReportedModels = 64
	// nodePageBytes is the maximum size of the node list in one response. It keeps the response
	// below gRPC's message limit of 4 MiB.
	nodePageBytes = 3 << 20
)

// nodeStatuses returns the status of the named nodes. Each status includes the release that the
// node uses for each of the given models. A node may report to any coordinator, so the reports from
// all coordinators are merged. The CLI, the console and the metrics all show this data.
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
	local := s.LocalNodes()
	for i, name := range names {
		n := s.Nodes[name]
		seen, heard := fleet[name]
		one := &choirv1.NodeStatus{Name: name, Labels: n.Labels, Key: n.Key, Revoked: n.Revoked,
			Spent: n.Spent, Token: n.Token, Report: seen.Report, CertificateExpiresMs: seen.Expires}
		addSpending(one, spending[i])
		one.Withdrawn = n.Withdrawn > 0
		one.Local = local[name]
		if heard {
			one.LastContactMs = now.Add(-seen.Ago).UnixMilli()
		}
		if fleet.Present(name) {
			one.Present, one.Protocol = !n.Revoked, seen.Protocol
		} else if seen.Resting && !n.Revoked {
			one.Resting, one.Protocol = true, seen.Protocol
		} else if seen.Protocol < protocol.Floor && !n.Revoked {
			// A refused node backs off, and so is seldom online.
			one.Protocol = seen.Protocol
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

// servable reports whether a model has a published release and a schema that describes its inputs.
func servable(s *state.State, model string) bool {
	newest, ok := s.Newest(model)
	j := s.Jobs[newest.Job]
	return ok && (j == nil || len(j.MustSpec().Schema) > 0)
}

// rolloutStatus compares the release that a node reports for a model with the release that the node
// should have.
func rolloutStatus(s *state.State, model string, n *choirv1.NodeStatus) *choirv1.Uptake {
	due := targetRelease(s, model, n.Name)
	lastReported, known := modelReport(n.Report, model)
	u := &choirv1.Uptake{Model: model, Version: lastReported.GetVersion(), Due: due.Version,
		VerifiedOnly: lastReported.GetVerifiedOnly(), Unreported: !known}
	switch lost := lostRecall(s, model, lastReported); {
	case lost > 0:
		u.State = rollout.Blocked
		u.Reason, u.Cause = reasonpb.Encode(reasons.New(reasons.RecallLost, lost))
	case n.Report != nil && !n.Report.Predicts:
		u.State = rollout.Unused
	case len(n.Report.GetOnlyModels()) > 0 && !slices.Contains(n.Report.OnlyModels, model):
		u.State, u.Reason = rollout.Unused, "is configured to serve other models only"
	case (n.Present || n.Resting) && n.Protocol > 0 && due.Protocol > n.Protocol:
		u.State, u.Reason = rollout.Blocked, "its version of choir is too old for this release; "+
			"upgrade the node"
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

// setBlocked marks a node as unable to install a release. It stores the reason both as text
// (u.Reason) and in structured form (u.Cause). u.Cause is set even if the node sent only text.
// Clients need it, because reasons.Decode recognises only the wording of older versions.
func setBlocked(u *choirv1.Uptake, why *reasons.Reason) {
	u.State, u.Reason = rollout.Blocked, why.String()
	_, u.Cause = reasonpb.Encode(why)
}

// lostRecall detects a recall order that was lost when the federation was restored from an older
// backup. In that case a node reports a release as recalled, although the audit log has no such
// order. lostRecall returns the version of that release, or 0 if there is none.
func lostRecall(s *state.State, model string, lastReported *choirv1.ModelReport) uint64 {
	for _, version := range lastReported.GetRecalled() {
		r, _ := s.Release(model, version)
		if len(s.Restored.Numbers) > 0 && s.Orders.Recalling(model, version, r.Blobs()...) == nil {
			return version
		}
	}
	return 0
}

// targetRelease returns the release of a model that a node should have installed. If no release is
// intended for the node, the result has Version 0.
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

// modelReport returns what a node has reported about a model. If the node has no release of the
// model, the result is nil and `known` is true. If the node's report is missing, or may have been
// truncated before this model, `known` is false.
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

// truncateNodes shrinks a list of nodes to fit in one message. For a paginated request, it ends the
// page early. Otherwise it keeps all nodes but drops their reports.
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

// canaryNote returns a reminder for the status of a recurring job that is waiting for its next run.
// The reminder states that the model's newest release is a canary, which an operator must promote.
// The result is nil if the job is not idle or there is no such canary.
func canaryNote(s *state.State, j *state.Job) *reasons.Reason {
	if j.Shown() != state.JobResting {
		return nil
	}
	r, ok := s.Newest(j.MustSpec().Model)
	if !ok || !r.IsCanary() || r.Deleted {
		return nil
	}
	if keptRelease(s, r) == 0 {
		return reasons.Advise(fmt.Sprintf("release %d is a canary: the other nodes have no release",
			r.Version), " until an operator runs ", advice.Choir("model promote MODEL --force", r.Model))
	}
	return reasons.Advise(fmt.Sprintf("release %d is a canary: the other nodes keep release %d",
		r.Version, r.Canary.After), " until an operator runs ",
		advice.Choir("model promote MODEL", r.Model))
}
