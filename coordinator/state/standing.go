package state

import (
	"choir.example/internal/basket"
	"choir.example/internal/eval/baseline"
	"choir.example/internal/reasons/reasonpb"
	"choir.example/model/task"
	choirv1 "choir.example/proto/choir/v1"
)

// Standing compares a release with a model that ignores its inputs. It is for display only: Apply
// never calls it, so its rules may change.
func (s *State) Standing(r Release) *choirv1.Standing {
	e, out := r.Variants[0].Evaluation, &choirv1.Standing{Backtest: r.Backtest.Message()}
	why := baseline.WhyUnknown(r.MadeUp)
	if r.IsBaskets() && e.Examples > 0 {
		out.Metric, out.Baseline, why = baseline.JudgeBaskets(e.Examples, e.Sums)
		out.Baskets = &choirv1.EvaluationSum{Examples: e.Examples, Sums: e.Sums}
	} else if !r.MadeUp && e.primaryMetric(r.Task()) != task.Unknown {
		out.Metric, out.Baseline, why = e.Baseline.Judge(r.Task(), e.Figures(r.Task()), e.Examples)
		// In a job without a schema, the trainers decide which examples they evaluate.
		j := s.Jobs[r.Job]
		fromTables := out.Baseline != nil || j != nil && len(j.MustSpec().Schema) > 0
		out.RandomSplit, out.Public = fromTables && e.Nodes > 0, fromTables && e.Nodes == 0
	}
	out.Reason, out.Cause = reasonpb.Encode(why)
	return out
}

// IsBaskets reports whether the release is a basket recommender.
func (r *Release) IsBaskets() bool { return r.Label == basket.Kind }
