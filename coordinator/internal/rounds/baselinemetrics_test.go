package rounds

import (
	"fmt"
	"testing"

	"choir.example/internal/eval/baseline"
	"choir.example/internal/eval/scorecard"
)

// A new leader reads the cards of a round that its predecessor opened. The pooled AUC is 1.
func TestScorecardsSurviveTheLeader(t *testing.T) {
	for _, withheld := range []bool{false, true} {
		t.Run(fmt.Sprint("withheld ", withheld), func(t *testing.T) {
			withLeader(t, "a b", func(t *testing.T, l *testLeader) {
				r := l.trainForRelease()
				u := l.update(r, 2, 0)
				empty := u.Clone()
				for i := range u.Evaluations {
					u.Evaluations[i] = evaluation(true)
				}
				card := baseline.CardScalars(l.toySchema(), scorecard.Card{Rows: 2, Weight: 2, Folds: 2,
					Model: scorecard.Pair{1.5}, Baselines: []scorecard.Pair{{1}},
					Variances: []scorecard.Pair{{}}}, true)
				copy(u.Scalars[len(u.Scalars)-len(card):], card)
				l.diesAfter("CutRound")
				l.send(r, "a", u)
				if withheld {
					u = empty
				}
				l.send(r, "b", u)
				l.replace()
				l.released()
				release, _ := l.Replica.State().Release("toy", 1)
				s := l.Replica.State().Standing(release)
				if withheld {
					if b := release.Variants[0].Evaluation.Baseline.Message(); b != nil {
						t.Errorf("the log has %v", b)
					}
				} else if s.Metric.Millionths != 750_000 || !s.Scorecard.GetOffsetRemoved() ||
					s.Scorecard.Verdict != "too_few_rows" {
					t.Errorf("standing %v", s)
				}
			})
		})
	}
}
