package rounds

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"time"

	"choir.example/coordinator/internal/attempt"
	"choir.example/coordinator/internal/presence"
	"choir.example/coordinator/state"
	"choir.example/fedavg"
	"choir.example/internal/job/query"
	"choir.example/internal/present/format"
	choirv1 "choir.example/proto/choir/v1"
)

// queryWait is how long a query waits for its minimum cohort to be present. A person waits, too.
const queryWait = 10 * time.Second

// tooFewToAsk says why a query has opened no round.
func tooFewToAsk(nodes selection) string {
	text := fmt.Sprintf("%s can be asked, and the query needs %d",
		format.Count(len(nodes.free), "node"), nodes.need)
	for _, n := range nodes.leftOut[:min(len(nodes.leftOut), 3)] {
		text += fmt.Sprintf("; %s: %s", n.Node, n.Reason)
	}
	return text
}

// tooFewAnswers is tooFew for a query.
func (a ledAttempt) tooFewAnswers(ctx context.Context, n uint32, within string) *abandonError {
	return &abandonError{fmt.Sprintf("%s answered%s, and the query needs %d%s",
		format.Count(n, "node"), within, a.spec.MinimumCohort,
		a.presence.WhyDeclined(ctx, a.Replica.State(), attempt.Of(a.key())))}
}

// storeAnswer turns the sum of a query's round into its answer, and stores that.
func (rs *Rounds) storeAnswer(
	ctx context.Context, p *ParsedJob, r *state.Round, sum *fedavg.Sum,
) (state.Digest, error) {
	if r == nil {
		return state.Digest{}, state.ErrStale
	}
	answer := p.Query.Answer(sum.Scalars)
	answer.Nodes = int(sum.Count)
	s := rs.Replica.State()
	declined := rs.presence.Declined(ctx, s, attempt.Of(r.Key(p.spec.Name)))
	all := rs.presence.Survey(ctx, s, p.spec.Name, presence.Remembered)
	silent := map[string][]string{} // by reason
	for _, node := range s.Eligible(p.spec) {
		if !accepted(r, node) {
			why := whySilent(p.spec, r, node, declined, all)
			silent[why] = append(silent[why], node)
		}
	}
	for _, why := range slices.Sorted(maps.Keys(silent)) {
		answer.Silent = append(answer.Silent, query.Silent{Nodes: silent[why], Reason: why})
	}
	body, err := json.Marshal(answer)
	if err != nil {
		return state.Digest{}, &abandonError{err.Error()}
	}
	return rs.storeUncached(ctx, body)
}

func whySilent(
	spec *choirv1.JobSpec, r *state.Round, node string, declined map[string]string,
	all presence.Statuses,
) string {
	if reason, ok := declined[node]; ok {
		return cmp.Or(reason, "it declined; choir node status on its machine says why")
	}
	switch one := all[node]; {
	case exclusionReason(spec, one) != "":
		return exclusionReason(spec, one)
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
