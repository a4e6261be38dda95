package rounds

import (
	"cmp"
	"context"
	"encoding/json"
	"maps"
	"slices"
	"time"

	"choir.example/coordinator/internal/attempt"
	"choir.example/coordinator/internal/presence"
	"choir.example/fedavg"
	"choir.example/internal/job/query"
	"choir.example/internal/present/format"
	"choir.example/internal/reasons"
	"choir.example/internal/reasons/reasonpb"
	"choir.example/internal/state"
	choirv1 "choir.example/proto/choir/v1"
)

// queryCohortTimeout is how long a query waits for its minimum cohort to be present. It is short
// because a user is waiting for the result.
const queryCohortTimeout = 10 * time.Second

// whyQueryNotOpened explains why a query could not open its round.
func whyQueryNotOpened(nodes selection) *reasons.Reason {
	parts := []*reasons.Reason{reasons.New(reasons.QueryCohort,
		format.Count(len(nodes.free), "node")+" can be queried", nodes.need)}
	for _, n := range nodes.excluded[:min(len(nodes.excluded), 3)] {
		parts = append(parts, reasons.New(reasons.NodeLeftOut, n.Node, reasonpb.Of(n)))
	}
	return reasons.Join(parts...)
}

// tooFewAnswers returns the error that abandons a query because fewer nodes than the minimum cohort
// responded.
func (a leaderAttempt) tooFewAnswers(ctx context.Context, n uint32, within string) *abandonError {
	have := format.Count(n, "node") + " responded" + within
	return &abandonError{reasons.Join(reasons.New(reasons.QueryCohort, have, a.spec.MinimumCohort),
		a.presence.WhyDeclined(ctx, a.Replica.State(), attempt.Of(a.key())))}
}

// storeQueryResult computes a query's result from the sum of its round and stores it.
func (rs *Rounds) storeQueryResult(
	ctx context.Context, p *ParsedJob, r *state.Round, sum *fedavg.Sum,
) (state.Digest, error) {
	if r == nil {
		return state.Digest{}, state.ErrStale
	}
	answer := p.Query.Answer(sum.Scalars)
	answer.Nodes = int(sum.Count)
	s := rs.Replica.State()
	declined := rs.presence.Declined(ctx, s, attempt.Of(r.Key(p.spec.Name)))
	all := rs.presence.Survey(ctx, s, p.spec.Name, presence.Retention)
	silent := map[string][]string{} // nodes that did not respond, keyed by reason
	for _, node := range s.Eligible(p.spec) {
		if !accepted(r, node) {
			why := whyNoReply(p.spec, r, node, declined, all)
			silent[why] = append(silent[why], node)
		}
	}
	for _, why := range slices.Sorted(maps.Keys(silent)) {
		answer.Silent = append(answer.Silent, query.NonResponders{Nodes: silent[why], Reason: why})
	}
	body, err := json.Marshal(answer)
	if err != nil {
		return state.Digest{}, abandon(err)
	}
	return rs.storeUncached(ctx, body)
}

func whyNoReply(
	spec *choirv1.JobSpec, r *state.Round, node string, declined map[string]*reasons.Reason,
	all presence.Statuses,
) string {
	if reason, ok := declined[node]; ok {
		return cmp.Or(reason.String(), "the node declined; its status shows why")
	}
	switch one := all[node]; {
	case exclusionReason(spec, one) != nil:
		return exclusionReason(spec, one).String()
	case r.Incidents[node] != "":
		return "the node's response was rejected: " + r.Incidents[node]
	case one.Resting:
		return "the node is outside its training hours or on battery power"
	case r.Invites(node):
		return "the node did not respond in time"
	case all.Present(node) && r.Attempt > 1:
		return "the node did not respond in an earlier attempt"
	}
	return "the node was offline"
}
