package state

import (
	"fmt"

	"choir.example/internal/eval/baseline"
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

// decidesByEstimates reports whether r.Estimates, and not r.Evaluation, decide about the round's
// models.
func (j *Job) decidesByEstimates(r *Round) bool { return j.Declared().Differences && r.Masks != nil }

// evaluatingNodes returns the number of nodes whose results decide about model i of a closed round.
// It is 0 if too few nodes had validation rows.
func (j *Job) evaluatingNodes(r *Round, i int) int64 {
	switch {
	case !j.decidesByEstimates(r):
		return r.Evaluation[i].Nodes
	case len(r.Estimates) == 0:
		return 0
	}
	return r.Estimates[i].Nodes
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
