package state

import (
	"slices"

	"choir.example/internal/data/schemas"
	"choir.example/internal/eval/baseline"
	"choir.example/internal/eval/scorecard"
	"choir.example/internal/reasons"
	"choir.example/internal/reasons/reasonpb"
	"choir.example/model/task"
	choirv1 "choir.example/proto/choir/v1"
)

// Standing compares a release with a model that ignores its inputs. It is for display only: Apply
// never calls it, so its rules may change.
func (s *State) Standing(r Release) *choirv1.Standing {
	var schema []byte
	if j := s.Jobs[r.Job]; j != nil {
		schema = j.MustSpec().Schema
	}
	measured := s.lastMeasured(r)
	out := measured.validationStanding(len(schema) > 0)
	if measured.Version != r.Version {
		out.MeasuredRelease = measured.Version
		out.MeasuredMs = measured.Time
	}
	out.MeasuredNodes = s.partlyMeasured(measured)
	out.Backtest, out.Totals = r.Backtest.Message(), out.Metric != nil && hasTotals(schema)
	out.First = out.Backtest != nil && s.isFirstWithBacktest(r)
	return out
}

// partlyMeasured returns the number of nodes behind the metrics of a masked network's release, or 0
// if they are all of the job's nodes.
func (s *State) partlyMeasured(r Release) int64 {
	j := s.Jobs[r.Job]
	nodes := r.Variants[0].Evaluation.Nodes
	if j == nil || !j.Declared().Differences || nodes >= int64(len(s.Eligible(j.MustSpec()))) {
		return 0
	}
	return nodes
}

// lastMeasured returns r, unless it was released while no fixed set was complete. It then returns
// the newest earlier release of its job that has metrics, if there is one.
func (s *State) lastMeasured(r Release) Release {
	if !r.Unmeasured {
		return r
	}
	for _, old := range slices.Backward(s.Releases[r.Model]) {
		if old.Version < r.Version && old.Job == r.Job && !old.Unmeasured && old.Withheld() == "" {
			return old
		}
	}
	return r
}

// validationStanding is the part of Standing that every evaluated run has, released or not.
func (r *Release) validationStanding(hasSchema bool) *choirv1.Standing {
	e, out := r.Variants[0].Evaluation, &choirv1.Standing{}
	why := baseline.WhyUnknown(r.MadeUp)
	if r.Unmeasured {
		why = baseline.WhyUnmeasured()
	}
	if r.Log() != nil && e.Examples > 0 {
		out.Metric, out.Baseline, why = scorecard.CompareBaskets(e.Examples, e.Sums)
		out.Baskets = &choirv1.EvaluationSum{Examples: e.Examples, Sums: e.Sums}
	} else if shown := e.Shown(r.Task()); !r.MadeUp && len(shown) > 0 && shown[0] != task.Unknown {
		out.Metric, out.Baseline, why = e.Baseline.Compare(r.Task(), e.Figures(r.Task()), e.Examples)
		out.Scorecard = e.Baseline.Scorecard.Message()
		if out.Scorecard != nil && why.Is(reasons.TooFewEvaluated) {
			out.Scorecard.Verdict = string(scorecard.TooFewRows)
		}
		// In a job without a schema, the trainers decide which examples they evaluate.
		fromTables := out.Baseline != nil || hasSchema
		out.RandomSplit, out.Public = fromTables && e.Nodes > 0, fromTables && e.Nodes == 0
	} else if figures := e.Status(r.Task()).Figures; e.IsFromTrainers(r.Task()) && len(figures) > 0 {
		out.Metric = figures[0]
	}
	out.Reason, out.Cause = reasonpb.Encode(why)
	return out
}

// compact returns e without its histograms. Standing needs the few sums of a basket recommender.
func (e Evaluation) compact(label schemas.Kind) Evaluation {
	if scorecard.LogOfKind(label) == nil {
		e.dropHistograms()
	}
	return e
}

// isFirstWithBacktest reports whether r has the first model that was published with its backtest.
// So does a rollback to that model. A job update counts only if it brings another backtest.
func (s *State) isFirstWithBacktest(r Release) bool {
	for _, old := range s.Releases[r.Model] {
		if old.Backtest.Legacy() == r.Backtest.Legacy() && old.Withheld() == "" {
			return old.Variants[0].Blob == r.Variants[0].Blob
		}
	}
	return false
}

// Log returns the kind of log that a basket recommender predicts from, and nil for other models.
func (r *Release) Log() *scorecard.Log { return scorecard.LogOfKind(r.Label) }
