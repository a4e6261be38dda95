package rounds

import (
	"slices"
	"testing"

	"choir.example/internal/eval/review"
	"choir.example/internal/protocol"
	"choir.example/internal/state"
	choirv1 "choir.example/proto/choir/v1"
)

func TestOutlookNamesExcludedNodes(t *testing.T) {
	withLeader(t, "a b c d e f", func(t *testing.T, l *testLeader) {
		l.arrive("a b c d e f")
		for node, why := range map[string]*choirv1.Unfit{
			"a": {Job: testJob, Reason: "the node has no data"},
			"b": {Job: testJob, Reason: "it is still encoding its texts", Preparing: true},
			"c": {Job: testJob, Reason: "its budget is spent", Spent: true},
		} {
			l.says(node, &choirv1.PollRequest{Protocol: protocol.Current, Unfit: []*choirv1.Unfit{why}})
		}
		s, j := l.resting(review.Window{})
		// Node d misses both rounds, and node e only the last one.
		for i, counted := range []map[string]state.Acceptance{{"e": {}, "f": {}}, {"f": {}}} {
			j.Rounds = append(j.Rounds, &state.Round{Number: uint64(i + 1), Phase: state.PhaseClosed,
				Kind: choirv1.RoundKind_ROUND_KIND_TRAIN, Cohort: []string{"d", "e", "f"},
				Accepted: counted})
		}
		j.Fixed = [][]string{{"b", "d", "e"}}
		o := l.Outlook(t.Context(), s, j)
		var excluded []string
		for _, d := range o.Excluded {
			excluded = append(excluded, d.Node)
		}
		if !slices.Equal(excluded, []string{"a", "d"}) || o.Needed != 0 ||
			!slices.Equal(o.Membership.Joins, []string{"f"}) {
			t.Errorf("%+v", o)
		}
	})
}
