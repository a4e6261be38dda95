package tryout

import (
	"encoding/json"
	"fmt"
	"math"

	"choir.example/internal/personal"
	"choir.example/model"
	"choir.example/model/data"
	"choir.example/model/task"
	"choir.example/simulate/dataset"
)

// Figures are the metrics of a label's task, as a job reports them.
type Figures struct {
	of     []task.Figure
	values []int64 // in millionths; nil without examples
}

func figuresOf(t task.Task, e model.Evaluation) Figures {
	return Figures{t.Figures(), task.Values(t, &e)}
}

// first returns the figure by which models are compared, or NaN if the rows do not give it.
func (f Figures) first() float64 {
	if f.values == nil || f.values[0] == task.Unknown {
		return math.NaN()
	}
	return float64(f.values[0]) / 1e6
}

// String formats the figure by which models are compared.
func (f Figures) String() string {
	switch v := f.first(); {
	case math.IsNaN(v):
		return "-"
	case v >= 100:
		return fmt.Sprintf("%.1f", v)
	default:
		return fmt.Sprintf("%.4f", v)
	}
}

// MarshalJSON writes the known figures by their keys.
func (f Figures) MarshalJSON() ([]byte, error) {
	byKey := map[string]float64{}
	for i, v := range f.values {
		if v != task.Unknown {
			byKey[f.of[i].Key] = float64(v) / 1e6
		}
	}
	return json.Marshal(byKey)
}

// measure compares the trial's models, and writes the trivial answer's figures to r.
func (t *trial) measure(r *Result) *Model {
	asked, d, shared := r.task, t.data, t.federated.model
	p, outputs := shared.Predictor(), shared.Network.Outputs()
	trivial := trivialAnswer(d, outputs)
	m := &Model{Name: t.name, Rounds: t.federated.Rounds, Notes: t.federated.Notes,
		Released: t.federated.ReleasedRound, federatedCurve: t.federated.Validation,
		pooledCurve: t.pooled.curve}
	if m.Released == 0 {
		m.Released = m.Rounds
	}
	var federated, plain, alone, validation model.Evaluation
	for i, n := range t.nodes {
		own := &dataset.Dataset{Statistics: d.Statistics, Test: pickExamples(d.Test, n.test),
			TestRows: pick(d.TestRows, n.test), TestHas: pick(d.TestHas, n.test)}
		with, without := onTest(asked, p, outputs, own), t.alone[i]
		if without.Examples == 0 {
			without = onTest(asked, trivial, outputs, own)
		}
		plain.Add(with)
		held, has := pick(d.ValidationRows, n.validation), pick(d.ValidationHas, n.validation)
		if mine := t.own[i]; mine != nil {
			m.adapted = true
			with = personal.Evaluate(shared, asked, p, own.TestRows, mine.Adjust)
			validation.Add(personal.Evaluate(shared, asked, p, held, mine.AdjustUnchosen))
		} else {
			validation.Add(task.EvaluateByBatch(asked, p, outputs, d.Statistics, held, has...))
		}
		federated.Add(with)
		alone.Add(without)
		one := Node{Name: n.name, Rows: len(n.train), Federated: figuresOf(asked, with),
			Alone: figuresOf(asked, without)}
		one.Gains = task.Better(asked, one.Federated.values, one.Alone.values)
		m.Nodes = append(m.Nodes, one)
	}
	m.Federated, m.Alone = figuresOf(asked, federated), figuresOf(asked, alone)
	m.Pooled = figuresOf(asked, onTest(asked, t.pooled.Predictor(), outputs, d))
	m.Shared, m.Validation = figuresOf(asked, plain), figuresOf(asked, validation)
	r.Metric, r.Trivial = asked.Figures()[0].Key, figuresOf(asked, onTest(asked, trivial, outputs, d))
	return m
}

func onTest(t task.Task, p task.Predictor, outputs int, d *dataset.Dataset) model.Evaluation {
	if d.Test.X == nil {
		return task.EvaluateByBatch(t, p, outputs, d.Statistics, d.TestRows, d.TestHas...)
	}
	return task.Evaluate(t, p, outputs, d.Test.X, d.Test.Y, d.TestHas...)
}

// constant gives the same outputs for every row.
type constant []float32

func (c constant) Predict(_, out []float32) {
	for ; len(out) > 0; out = out[len(c):] {
		copy(out, c)
	}
}

// trivialAnswer is the best answer that ignores the row: the mean of a number, or else the share of
// each class or item among the training rows.
func trivialAnswer(d *dataset.Dataset, outputs int) constant {
	out, n, sum := make(constant, outputs), float64(len(d.Train.Y)), 0.0
	for _, y := range d.Train.Y {
		sum += float64(y)
	}
	switch d.LabelKind() {
	case data.Numeric:
		out[0] = float32(sum / n)
	case data.Boolean:
		out[0] = float32(math.Log((sum + .5) / (n - sum + .5)))
	default:
		counts := make([]float64, outputs)
		for _, y := range d.Train.Y {
			counts[int(y)]++
		}
		for i, count := range counts {
			// Ranks count ties against an item, so equally popular ones get an order.
			out[i] = float32(math.Log((count + .5 - .25*float64(i)/float64(outputs)) / n))
		}
	}
	return out
}

// trivialWords describes the trivial answer for a metric.
func trivialWords(metric string) string {
	switch metric {
	case "rmse":
		return "always the mean"
	case "ndcg@10":
		return "the most popular items"
	}
	return "always the commonest class"
}
