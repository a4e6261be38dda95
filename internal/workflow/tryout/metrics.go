package tryout

import (
	"cmp"
	"encoding/json"
	"math"

	"choir.example/internal/present/format"
	"choir.example/model"
	"choir.example/model/task"
)

// Metrics holds the metrics for a label's task, as a job would report them.
type Metrics struct {
	kinds  []task.Figure
	values []int64 // metric values in millionths; nil if there are no examples
}

// metricsOf returns the combined metrics of several nodes. Ranking metrics (AUC and average
// precision) are the mean of the per-node values, weighted by row count, so that predictions of
// different nodes are never ranked against each other.
func metricsOf(t task.Task, perNode ...scores) Metrics {
	var all model.Evaluation
	for _, s := range perNode {
		all.Add(s.sums)
	}
	f := Metrics{t.Figures(), task.Values(t, &all)}
	for i := range f.values {
		if key := f.kinds[i].Key; key == "auc" || key == "average_precision" {
			f.values[i] = weightedNodeMean(t, perNode, i)
		}
	}
	return f
}

func weightedNodeMean(t task.Task, perNode []scores, metric int) int64 {
	var sum, rows int64
	for _, s := range perNode {
		if own := task.Values(t, &s.sums); own != nil && own[metric] != task.Unknown {
			sum, rows = sum+own[metric]*s.sums.Examples, rows+s.sums.Examples
		}
	}
	if rows == 0 {
		return task.Unknown
	}
	return (sum + rows/2) / rows
}

// advantage returns how much better f's primary metric is than that of `others`. It returns NaN if
// either value is unknown.
func (f Metrics) advantage(others Metrics) float64 {
	if f.kinds[0].Lower {
		f, others = others, f
	}
	return roundToMillionths(f.primary() - others.primary())
}

// roundToMillionths rounds to the precision of metrics.
func roundToMillionths(x float64) float64 { return math.Round(x*1e6) / 1e6 }

// primary returns the metric by which models are compared, or NaN if it cannot be computed on the
// rows.
func (f Metrics) primary() float64 {
	if f.values == nil || f.values[0] == task.Unknown {
		return math.NaN()
	}
	return float64(f.values[0]) / 1e6
}

// String formats the metric by which models are compared.
func (f Metrics) String() string {
	if math.IsNaN(f.primary()) {
		return "-"
	}
	return format.Metric(f.primary())
}

// MarshalJSON encodes the known metrics as an object keyed by metric key.
func (f Metrics) MarshalJSON() ([]byte, error) {
	byKey := map[string]float64{}
	for i, v := range f.values {
		if v != task.Unknown {
			byKey[f.kinds[i].Key] = float64(v) / 1e6
		}
	}
	return json.Marshal(byKey)
}

// evaluate scores the trial's federated, local and pooled models.
func (t *trial) evaluate(labelTask task.Task) *Model {
	shared := t.federated.model
	m := &Model{Name: t.name, Rounds: t.federated.Rounds, Notes: t.federated.Notes,
		ReleasedRound:  cmp.Or(t.federated.ReleasedRound, t.federated.Rounds),
		scorer:         scorer{labelTask, t.data, shared.Network.Outputs()},
		federatedCurve: t.federated.Validation, pooledCurve: t.pooled.curve, local: t.local}
	p, pooledPredictor := shared.Predictor(), t.pooled.Predictor()
	var local, pooled, validation []scores
	for i := range t.nodes {
		n := &t.nodes[i]
		served, unchosen := modelPredictor(p, nil), modelPredictor(p, nil)
		tested := m.test(n, served)
		m.sharedScores = append(m.sharedScores, tested)
		if own := t.personal[i]; own != nil {
			m.personalised = true
			served = modelPredictor(p, own.Adjust)
			unchosen = modelPredictor(p, own.AdjustCrossValidated)
			tested = m.test(n, served)
		}
		if m.local[i] == nil {
			baseline := m.constant(n.trainVal)
			m.local[i] = &localResult{test: m.test(n, baseline),
				validation: m.validation(n, baseline)}
		}
		m.predictors, m.servedScores = append(m.predictors, served), append(m.servedScores, tested)
		local = append(local, m.local[i].test)
		validation = append(validation, m.validation(n, unchosen))
		pooled = append(pooled, m.test(n, modelPredictor(pooledPredictor, nil)))
		m.Nodes = append(m.Nodes, Node{Name: n.name, Rows: len(n.train), TestRows: len(n.test),
			Federated: metricsOf(labelTask, tested), Local: metricsOf(labelTask, local[i])})
	}
	m.Federated = metricsOf(labelTask, m.servedScores...)
	m.Shared = metricsOf(labelTask, m.sharedScores...)
	m.Local, m.Pooled = metricsOf(labelTask, local...), metricsOf(labelTask, pooled...)
	m.Validation = metricsOf(labelTask, validation...)
	return m
}
