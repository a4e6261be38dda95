package state

import (
	"fmt"
	"math/big"
	"slices"

	"choir.example/internal/eval"
	"choir.example/internal/eval/baseline"
	"choir.example/internal/eval/difference"
	"choir.example/internal/eval/gate"
	"choir.example/internal/eval/review"
	"choir.example/model/task"
	choirv1 "choir.example/proto/choir/v1"
)

// A job with JobSpec.differences decides by estimates, which cover all nodes of a round. Its
// evaluations cover only the complete fixed sets, and are for display. Package difference explains
// why.

// Estimate is the stored form of a choirv1.Estimate.
type Estimate struct {
	Nodes, Rows            int64
	RareRows               int64 `json:",omitempty"`
	Metric, Loss, LossGain int64
	Distance               uint32           `json:",omitempty"`
	Baseline               baseline.Metrics `json:",omitzero"`
	Comparison             review.Model     `json:",omitzero"`
}

// These bounds on an estimate's rows and its other numbers prevent overflows.
const (
	maxEstimatedRows = 1 << 36
	maxEstimate      = 1 << 40
)

// readEstimates validates and converts the estimates with which a round closes.
func (j *Job) readEstimates(r *Round, messages []*choirv1.Estimate) (all []Estimate, _ error) {
	if len(messages) > 0 && (!j.Declared().Differences || len(messages) != r.evaluatedModels()) {
		return nil, fmt.Errorf("%w: round %d cannot have %d estimates", ErrFormat, r.Number,
			len(messages))
	}
	inRange := func(x int64) bool { return -maxEstimate <= x && x <= maxEstimate }
	for i, m := range messages {
		e := Estimate{Nodes: int64(m.Nodes), Rows: m.Rows, RareRows: m.RareRows, Metric: m.Metric,
			Loss: m.Loss, LossGain: m.LossGain, Distance: m.DistancePpm,
			Baseline: baseline.MetricsOf(m.Baseline), Comparison: review.ModelOf(m.Comparison)}
		c := e.Comparison
		counts := m.Nodes <= uint64(r.Count) && 0 <= e.RareRows && e.RareRows <= e.Rows &&
			e.Rows <= maxEstimatedRows && c.WorseNodes <= c.Nodes && uint64(c.Nodes) <= m.Nodes
		values := (inRange(e.Metric) || e.Metric == task.Unknown) && inRange(e.Loss) &&
			gate.ValidDistance(e.Distance) && len(c.Ages) == 0
		if !counts || !values {
			return nil, fmt.Errorf("%w: estimate %d is out of range", ErrFormat, i+1)
		}
		all = append(all, e)
	}
	return all, nil
}

// Deciding returns the results by which the job decides, for each model that a closed round has
// evaluated. They must not be shown if Evaluation.IsEstimate is true.
func (j *Job) Deciding(r *Round) []Evaluation {
	if !j.Declared().Differences || r.Masks == nil {
		return r.Evaluation
	}
	all := make([]Evaluation, len(r.Evaluation))
	for i, e := range r.Estimates {
		all[i] = e.evaluation(j.task())
	}
	return all
}

// shownEvaluations returns the evaluations that a release stores for its variants, given those that
// decided.
func (j *Job) shownEvaluations(
	spec *choirv1.JobSpec, variants []*choirv1.Variant, deciding []Evaluation,
) (shown []Evaluation) {
	if !j.Declared().Differences || !j.Declared().NodesEvaluate {
		return deciding
	}
	r := j.Closed(spec.Rounds + 1)
	for _, v := range variants {
		shown = append(shown, r.Evaluation[slices.Index(r.Candidates, Digest(v.Blob))])
	}
	return shown
}

// IsEstimate reports whether only the evaluation's differences from others of its round are
// accurate.
func (e Evaluation) IsEstimate() bool { return e.estimate }

// evaluation returns an evaluation that has the estimate's primary metric, loss and sample size.
func (e Estimate) evaluation(labelTask task.Task) Evaluation {
	// With at most this many rows, the total loss fits an int64.
	rows := min(e.Rows, 1<<22)
	out := Evaluation{Nodes: e.Nodes, Examples: rows, Loss: e.Loss * eval.LossUnit / 1e6 * rows,
		Distance: e.Distance, Baseline: e.Baseline, estimate: true}
	if rows == 0 {
		return out
	}
	if e.RareRows > 0 {
		rare := max(e.RareRows*rows/e.Rows, 1)
		out.Positives = []int64{rare}
		out.Negatives = []int64{rows - rare}
	}
	for i, f := range labelTask.Figures() {
		switch {
		case i == 0:
			out.Values = append(out.Values, e.Metric)
		case f.Key == "loss":
			out.Values = append(out.Values, e.Loss)
		default:
			out.Values = append(out.Values, task.Unknown)
		}
	}
	return out
}

// within is task.Task.Within for evaluations, which may be estimates.
func within(labelTask task.Task, reference, variant Evaluation, ppm int64) bool {
	if !reference.estimate {
		return labelTask.Within(new(reference.counts()), new(variant.counts()), ppm)
	}
	before, after := reference.primaryMetric(labelTask), variant.primaryMetric(labelTask)
	switch {
	case before == task.Unknown || after == task.Unknown:
		return false
	case labelTask.Figures()[0].Lower:
		limit := new(big.Int).Mul(big.NewInt(before), big.NewInt(1e6+ppm))
		return big.NewInt(after*1e6).Cmp(limit) <= 0
	}
	return before-after <= ppm
}

// gap says how the primary metric of an estimate compares with another's.
func gap(labelTask task.Task, e, other Evaluation) string {
	return difference.Gap(labelTask.Figures()[0], e.primaryMetric(labelTask),
		other.primaryMetric(labelTask))
}

// RequiredSets returns the fixed sets that take part in the job's decisions only if they are
// complete.
func (j *Job) RequiredSets() [][]string {
	if j.Declared().Differences {
		return nil
	}
	return j.Fixed
}

// needsSet reports whether a node belongs to one of RequiredSets.
func (j *Job) needsSet() func(node string) bool {
	sets := j.setsByNode()
	return func(node string) bool { return sets[node] != nil && !j.Declared().Differences }
}

// TrainingStatus returns the evaluation of a closed training round's starting model for display. Of
// an estimate, it returns only what is accurate.
func (r *Round) TrainingStatus(labelTask task.Task) *choirv1.EvaluationSum {
	if len(r.Estimates) == 0 {
		return r.Evaluation[0].Status(labelTask)
	}
	e := r.Estimates[0]
	out := &choirv1.EvaluationSum{Nodes: uint64(e.Nodes)}
	if labelTask.Figures()[0].Key == "auc" && e.Metric != task.Unknown {
		out.Figures = append(out.Figures,
			&choirv1.Figure{Key: "auc_within_nodes", Title: "AUC within nodes", Millionths: e.Metric})
	}
	out.Figures = append(out.Figures,
		&choirv1.Figure{Key: "loss_saved", Title: "loss reduction over a constant",
			Millionths: e.LossGain})
	return out
}
