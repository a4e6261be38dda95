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
	maxReportedModels = 64      // a report that lists this many models may be truncated
	nodePageBytes     = 3 << 20 // stays below the gRPC message limit of 4 MiB
)

// nodeStatuses returns the status of the named nodes, including their releases of the given models.
// It merges the reports that all coordinators have received. The CLI, the console and the metrics
// all use this view.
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
		u.State, u.Reason = rollout.Blocked, fmt.Sprintf("the recall of release %d was lost when a "+
			"backup was restored; run choir model recall %s --version %[1]d again", lost, model)
	case n.Report != nil && !n.Report.Predicts:
		u.State = rollout.Unused
	case len(n.Report.GetOnlyModels()) > 0 && !slices.Contains(n.Report.OnlyModels, model):
		u.State, u.Reason = rollout.Unused, "is configured to serve other models only"
	case (n.Present || n.Resting) && protocol.Of(due.Protocol) > n.Protocol:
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

// setBlocked records why a node does not install a release, both as text (Reason) and in structured
// form (Cause). It sets Cause even if the node's report had none, because the text uses the current
// wording, which reasons.Decode cannot convert back to a code.
func setBlocked(u *choirv1.Uptake, why *reasons.Reason) {
	u.State, u.Reason = rollout.Blocked, why.String()
	_, u.Cause = reasonpb.Encode(why)
}

// lostRecall detects a recall order that was lost when the federation was restored from a backup.
// It returns the version of a release that a node reports as recalled, but for which the log has no
// recall order. It returns 0 if there is none.
func lostRecall(s *state.State, model string, lastReported *choirv1.ModelReport) uint64 {
	for _, version := range lastReported.GetRecalled() {
		r, _ := s.Release(model, version)
		if len(s.Restored.Numbers) > 0 && s.Orders.Recalling(model, version, r.Blobs()...) == nil {
			return version
		}
	}
	return 0
}

// targetRelease returns the release of a model that a node should have. Its Version is 0 if there
// is none.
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

// modelReport returns the entry for a model in a node's report, or nil if there is none. The known
// result is false if the entry may be absent only because the report is missing or truncated.
// Otherwise a nil entry means that the node has no release of the model.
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

// canaryNote returns a note that an idle job's release is a canary and must be promoted. It returns
// nil if that is not the case.
func canaryNote(s *state.State, j *state.Job) *reasons.Reason {
	if j.Shown() != state.JobResting {
		return nil
	}
	r, ok := s.Newest(j.MustSpec().Model)
	if !ok || !r.IsCanary() || r.Deleted {
		return nil
	}
	return reasons.Plain(fmt.Sprintf("release %d is a canary: the other nodes keep release %d until "+
		"an operator runs choir model promote %s", r.Version, r.Canary.After, r.Model))
}
