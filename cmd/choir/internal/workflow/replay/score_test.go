package replay

import (
	"maps"
	"math"
	"slices"
	"testing"

	"choir.example/internal/data/schemas"
	"choir.example/internal/eval/scorecard"
)

// served is a row with its prediction. Rows of period 0 are not scored.
type served struct {
	period, node int
	label        string
	prediction
}

func number(x float64) prediction { return prediction{values: []float64{x}} }

// grade scores rows on two nodes. The schema's label ranges from 0 to 1, and lists no values.
func grade(t *testing.T, kind schemas.Kind, calibration bool, rows ...served) *Result {
	t.Helper()
	s := &schemas.Schema{Label: "y", Columns: []schemas.Column{{Name: "y", Kind: kind, Max: 1}}}
	f, periods := &File{first: 1, nodes: []string{"a", "b"}}, []*Period{}
	for _, r := range rows {
		for len(periods) <= r.period {
			f.periods = append(f.periods, Batch{Rows: make([][]Row, 2)})
			periods = append(periods, &Period{answers: make([][]*answer, 2)})
		}
		row, batch, answers := Row{r.label}, f.periods[r.period].Rows, periods[r.period].answers
		f.rows, batch[r.node] = append(f.rows, timedRow{Row: row}), append(batch[r.node], row)
		answers[r.node] = append(answers[r.node],
			&answer{query: query{Row: row}, by: [models]prediction{r.prediction, r.prediction}})
	}
	p := &Player{Fleet: &Fleet{table: newTable(s)}, periods: periods[1:], calibration: calibration}
	r := &Result{Nodes: 2, Periods: p.periods}
	must(t, p.scoreRows(f, r))
	return r
}

func expectMetrics(t *testing.T, got, want Metrics) {
	t.Helper()
	if !maps.EqualFunc(got, want, func(a, b float64) bool { return math.Abs(a-b) < 1e-5*(1+b) }) {
		t.Errorf("got %v, want %v", got, want)
	}
}

func TestMetricsByHand(t *testing.T) {
	abc := prediction{[]float64{.5, .25, .25}, []string{"a", "b", "c"}}
	for _, c := range []struct {
		kind schemas.Kind
		rows []served
		want Metrics
	}{
		// One pair is ranked correctly and one is tied, across two periods.
		{schemas.Boolean, []served{{1, 0, "TRUE", number(.8)}, {2, 0, "FALSE", number(.5)},
			{2, 0, "TRUE", number(.5)}},
			Metrics{"log_loss": -math.Log(.8*.5*.5) / 3, "auc": .75, "average_precision": 5. / 6}},
		{schemas.Boolean, []served{{1, 0, "TRUE", number(0)}}, Metrics{"log_loss": math.Log(1e6)}},
		{schemas.Category, []served{{1, 0, "a", abc}, {1, 0, "b", abc}, {1, 1, "new", abc}},
			Metrics{"log_loss": -math.Log(.5*.25*1e-6) / 3, "accuracy": 1. / 3}},
		{schemas.ID, []served{{1, 0, "c", abc}, {1, 0, "new", abc}},
			Metrics{"hr@10": .5, "ndcg@10": .25}},
		{schemas.Numeric, []served{{1, 0, "1", number(0)}, {1, 1, "10", number(3)}},
			Metrics{"rmse": 5, "mae": 4}},
		{schemas.Numeric, []served{{1, 0, "1", number(1)}}, Metrics{"rmse": 0, "mae": 0}},
		// The outlier is 100 standard deviations from the mean.
		{schemas.Numeric, append(slices.Repeat([]served{{1, 0, "0", number(0)}}, 9999),
			served{1, 0, "5000", number(0)}), Metrics{"rmse": 50, "mae": .5}},
	} {
		expectMetrics(t, grade(t, c.kind, false, c.rows...).Served, c.want)
	}
}

// The baseline predicts 10 and 50 in period 1, and 12 in period 2.
func TestTheBaselineIsEachNodesEarlierMean(t *testing.T) {
	r := grade(t, schemas.Numeric, false, slices.Repeat([]served{{label: "10"}, {node: 1, label: "50"},
		{1, 0, "14", number(14)}, {1, 1, "46", number(46)}, {2, 0, "8", number(8)}}, 20)...)
	expectMetrics(t, r.Baseline, Metrics{"rmse": 4, "mae": 4})
	if r.AgainstBaseline != scorecard.Better || r.BaselineName != "each node's mean" {
		t.Error(r.Verdict())
	}
}

func TestKnowingEachNodesRateIsNoGain(t *testing.T) {
	var rows []served
	for i := range 300 {
		for node, every := range []int{40, 10} {
			label := map[bool]string{true: "TRUE", false: "FALSE"}[i%every == 0]
			rows = append(rows, served{i / 100, node, label, number(1 / float64(every))})
		}
	}
	r := grade(t, schemas.Boolean, false, rows...)
	if r.Served["auc"] != .5 || r.Baseline["auc"] != .5 || r.AgainstBaseline != scorecard.NotBetter ||
		!slices.Contains(r.MetricTitles(), "average precision") {
		t.Error(r.MetricRows(), r.Verdict())
	}
}
