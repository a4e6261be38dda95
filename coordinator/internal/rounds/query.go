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
	"choir.example/coordinator/state"
	"choir.example/fedavg"
	"choir.example/internal/job/query"
	"choir.example/internal/present/format"
	"choir.example/internal/reasons"
	"choir.example/internal/reasons/reasonpb"
	choirv1 "choir.example/proto/choir/v1"
)

// queryCohortTimeout is how long a query waits for its minimum cohort to be present. A person
// waits, too.
const queryCohortTimeout = 10 * time.Second

// whyQueryNotOpened says why a query has opened no round.
func whyQueryNotOpened(nodes selection) *reasons.Reason {
	parts := []*reasons.Reason{reasons.New(reasons.QueryCohort,
		format.Count(len(nodes.free), "node")+" can be asked", nodes.need)}
	for _, n := range nodes.excluded[:min(len(nodes.excluded), 3)] {
		parts = append(parts, reasons.New(reasons.NodeLeftOut, n.Node, reasonpb.Of(n)))
	}
	return reasons.Join(parts...)
}

// tooFewAnswers is tooFewError for a query.
func (a leaderAttempt) tooFewAnswers(ctx context.Context, n uint32, within string) *abandonError {
	have := format.Count(n, "node") + " answered" + within
	return &abandonError{reasons.Join(reasons.New(reasons.QueryCohort, have, a.spec.MinimumCohort),
		a.presence.WhyDeclined(ctx, a.Replica.State(), attempt.Of(a.key())))}
}

// storeQueryResult turns the sum of a query's round into its answer, and stores that.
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
	silent := map[string][]string{} // by reason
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
		return cmp.Or(reason.String(), "it declined; choir node status on its machine says why")
	}
	switch one := all[node]; {
	case exclusionReason(spec, one) != nil:
		return exclusionReason(spec, one).String()
	case r.Incidents[node] != "":
		return "its answer was refused: " + r.Incidents[node]
	case one.Resting:
		return "it rests: it is outside its hours, or on battery"
	case r.Invites(node):
		return "no answer came in time"
	case all.Present(node) && r.Attempt > 1:
		return "it sent no answer in an earlier attempt"
	}
	return "it was away"
}
