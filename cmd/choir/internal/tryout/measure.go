package tryout

import (
	"cmp"
	"encoding/json"
	"fmt"
	"math"

	"choir.example/model"
	"choir.example/model/task"
)

// Figures are the metrics of a label's task, as a job reports them.
type Figures struct {
	of     []task.Figure
	values []int64 // in millionths; nil without examples
}

// figuresOf returns the figures of several nodes together. Those that rank rows against each other
// are the mean of the nodes' own, weighted by their rows: no answer is ever ranked against that of
// another node.
func figuresOf(t task.Task, sheets ...sheet) Figures {
	var all model.Evaluation
	for _, s := range sheets {
		all.Add(s.sums)
	}
	f := Figures{t.Figures(), task.Values(t, &all)}
	for i := range f.values {
		if key := f.of[i].Key; key == "auc" || key == "average_precision" {
			f.values[i] = meanWithin(t, sheets, i)
		}
	}
	return f
}

func meanWithin(t task.Task, sheets []sheet, figure int) int64 {
	var sum, rows int64
	for _, s := range sheets {
		if own := task.Values(t, &s.sums); own != nil && own[figure] != task.Unknown {
			sum, rows = sum+own[figure]*s.sums.Examples, rows+s.sums.Examples
		}
	}
	if rows == 0 {
		return task.Unknown
	}
	return (sum + rows/2) / rows
}

// lead returns by how much the first figure is better than that of others, or NaN.
func (f Figures) lead(others Figures) float64 {
	if f.of[0].Lower {
		f, others = others, f
	}
	return inMillionths(f.first() - others.first())
}

// inMillionths rounds to the precision of figures.
func inMillionths(x float64) float64 { return math.Round(x*1e6) / 1e6 }

// first returns the figure by which models are compared, or NaN if the rows do not give it.
func (f Figures) first() float64 {
	if f.values == nil || f.values[0] == task.Unknown {
		return math.NaN()
	}
	return float64(f.values[0]) / 1e6
}

// String formats the figure by which models are compared.
func (f Figures) String() string {
	if math.IsNaN(f.first()) {
		return "-"
	}
	return fmt.Sprintf("%.*f", f.decimals(), f.first())
}

// decimals is the number of decimals that show the first figure.
func (f Figures) decimals() int {
	switch v := f.first(); {
	case v >= 100:
		return 1
	case v > 0 && v < .001:
		return 6
	}
	return 4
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

// measure measures the trial's models.
func (t *trial) measure(asked task.Task) *Model {
	shared := t.federated.model
	m := &Model{Name: t.name, Rounds: t.federated.Rounds, Notes: t.federated.Notes,
		Released:       cmp.Or(t.federated.ReleasedRound, t.federated.Rounds),
		scorer:         scorer{asked, t.data, shared.Network.Outputs()},
		federatedCurve: t.federated.Validation, pooledCurve: t.pooled.curve, alone: t.alone}
	p, everybodys := shared.Predictor(), t.pooled.Predictor()
	var alone, pooled, validation []sheet
	for i := range t.nodes {
		n := &t.nodes[i]
		served, unchosen := by(p, nil), by(p, nil)
		with := m.test(n, served)
		m.plain = append(m.plain, with)
		if mine := t.own[i]; mine != nil {
			m.adapted = true
			served, unchosen = by(p, mine.Adjust), by(p, mine.AdjustUnchosen)
			with = m.test(n, served)
		}
		if m.alone[i] == nil {
			trivial := m.constant(n.older)
			m.alone[i] = &lone{test: m.test(n, trivial), validation: m.validation(n, trivial)}
		}
		m.serves, m.served = append(m.serves, served), append(m.served, with)
		alone = append(alone, m.alone[i].test)
		validation = append(validation, m.validation(n, unchosen))
		pooled = append(pooled, m.test(n, by(everybodys, nil)))
		m.Nodes = append(m.Nodes, Node{Name: n.name, Rows: len(n.train), TestRows: len(n.test),
			Federated: figuresOf(asked, with), Alone: figuresOf(asked, alone[i])})
	}
	m.Federated, m.Shared = figuresOf(asked, m.served...), figuresOf(asked, m.plain...)
	m.Alone, m.Pooled = figuresOf(asked, alone...), figuresOf(asked, pooled...)
	m.Validation = figuresOf(asked, validation...)
	return m
}
