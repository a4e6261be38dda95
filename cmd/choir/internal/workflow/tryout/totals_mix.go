package tryout

import (
	"fmt"

	"choir.example/internal/data/schemas"
	"choir.example/internal/data/totals"
	"choir.example/internal/eval/scorecard"
	"choir.example/internal/predict/forecast"
	"choir.example/internal/present/names"
	"choir.example/model"
)

// Mix describes the forecasts of totals that nodes would serve.
type Mix struct {
	// Weights are those at the start of the test period.
	Weights  []NodeWeights `json:"weights"`
	Coverage *MixCoverage  `json:"coverage,omitempty"` // nil if no series was on sale
}

// mixName names the forecast of totals that is tested and served, given its model's name.
func mixName(model string) string { return "mix with " + model }

// Display returns the name under which the output shows the results of a model or a baseline.
func (r *Result) Display(name string) string {
	if r.Totals != nil && name == r.Best {
		return mixName(name)
	}
	return name
}

// NodeWeights holds the weights of one node's mix.
type NodeWeights struct {
	Node string `json:"node"`
	forecast.Weights
}

// mix returns the node's mix of a model at the start of its test period, or nil without totals.
func (n *node) mix(m *model.Model) *forecast.Mix {
	if len(n.testRecords) == 0 || n.testRecords[0].table == nil {
		return nil
	}
	table, origin := n.testPeriod(totals.NewRecipe(m.Schema))
	return forecast.New(m, m.Predictor(), table, origin)
}

// predictor returns the predictor of a local or pooled model. For totals, it is mixed like the
// federated model, or the mix would count as a gain from federation. The sample of a real node has
// no table to replay, so its weights are fixed.
func (n *node) predictor(m *model.Model) scorecard.Predictor {
	if mix := n.mix(m); mix != nil {
		return scorecard.Mixed(m.Predictor(), mix)
	}
	return scorecard.FixedMix(m, scorecard.Shared(m.Predictor()))
}

func (m *Model) describeMix(f *fleet, seed uint64) *Mix {
	x := &Mix{Coverage: m.coverage(f, seed)}
	for i, n := range f.evaluated {
		x.Weights = append(x.Weights, NodeWeights{n.name, m.mixes[i].Weights()})
	}
	return x
}

// forecastRow returns the row that forecasts a series' step from the totals up to `origin`.
func (m *Model) forecastRow(
	recipe *totals.Recipe, t *totals.Table, s *totals.Series, origin, step int,
) schemas.Row {
	row := recipe.Row(t, s, step)
	recipe.FillAt(t, row, step-origin)
	row[m.data.Schema.LabelPlace()] = 0 // may be unknown, and the score is not used
	return row
}

// forecasts returns the values that a node would serve for some rows.
func (m *Model) forecasts(node int, rows []schemas.Row) (values []float64) {
	m.Score(scorecard.Batch{Rows: rows}, func(b scorecard.Batch, x, outputs []float32) {
		m.predictors[node](b, x, outputs)
		values = append(values, m.Task.Answer(model.Thresholds{}, outputs)[0].Numbers...)
	})
	return values
}

// Note gives the weights, averaged over the nodes, and the coverage. Each sentence has its own
// line.
func (x *Mix) Note() string {
	var mean forecast.Weights
	nodes := float64(len(x.Weights))
	for _, w := range x.Weights {
		mean.Model += w.Model / nodes
		mean.Smoothing += w.Smoothing / nodes
		mean.Average += w.Average / nodes
		mean.LastYear += w.LastYear / nodes
	}
	text := fmt.Sprintf("The forecast is a mix: %v.", mean)
	if nodes > 1 {
		text = fmt.Sprintf("Each node serves its own mix, on average: %v.", mean)
	}
	if x.Coverage != nil {
		text += "\n" + x.Coverage.note()
	}
	return text
}

// Table returns each node's weights, or nil for a single node. The first row is the header.
func (x *Mix) Table() [][]any {
	if len(x.Weights) == 1 {
		return nil
	}
	rows := [][]any{{"node", "model", "smoothing", "mean of 7 steps", "last year"}}
	for _, w := range x.Weights {
		rows = append(rows, []any{names.Display(w.Node), percent(w.Model), percent(w.Smoothing),
			percent(w.Average), percent(w.LastYear)})
	}
	return rows
}
