package difference

import (
	"math"
	"slices"
	"testing"

	"choir.example/internal/data/schemas"
	"choir.example/internal/eval"
	"choir.example/internal/eval/review"
	"choir.example/internal/eval/scorecard"
	"choir.example/model/task"
	choirv1 "choir.example/proto/choir/v1"
)

// statistics describes rows with the given labels.
func statistics(t *testing.T, kind schemas.Kind, labels ...float64) *schemas.Statistics {
	s := &schemas.Schema{Name: "t", Unit: "row", Label: "y", Columns: []schemas.Column{
		{Name: "x", Kind: schemas.Numeric, Max: 1}, {Name: "y", Kind: kind, Required: true}}}
	if kind == schemas.Numeric {
		s.Columns[1].Max = 10
	}
	var rows []schemas.Row
	for _, y := range labels {
		rows = append(rows, schemas.Row{.5, y})
	}
	stats, err := schemas.NewStatistics(s, schemas.Collect(s, rows))
	if err != nil {
		t.Fatal(err)
	}
	return stats
}

type node struct {
	Report
	weight int64
}

func estimate(t *testing.T, l Layout, round Round, nodes ...node) []*choirv1.Estimate {
	sum := make([]int64, l.Len())
	for i, n := range nodes {
		n.Stats = round.Stats
		for k, x := range l.Encode(n.Report, n.weight, [32]byte{byte(i)}) {
			if max(x, -x) > review.MaxDigit {
				t.Fatalf("number %d is %d", k, x)
			}
			sum[k] += x
		}
	}
	return l.Estimate(sum, round)
}

func near(t *testing.T, what string, millionths int64, want, tolerance float64) {
	t.Helper()
	if got := float64(millionths) / million; math.Abs(got-want) > tolerance {
		t.Errorf("%s is %g; expected %g", what, got, want)
	}
}

func training(constant, own Errors) Report {
	return Report{Constant: constant, Models: []Model{{Errors: own}}}
}

// The AUCs are 0.9 and 0.7, and the losses fall by 0.2 and 0.1, with weights of 3 to 1.
func TestDifferencesCarryThePublicWeight(t *testing.T) {
	round := Round{Stats: statistics(t, schemas.Boolean, 0, 1), MinNodes: 2}
	nodes := []node{{training(Errors{.5, .6}, Errors{.1, .4}), 300},
		{training(Errors{.5, .9}, Errors{.3, .8}), 100}, {Report{}, 5000}}
	e := estimate(t, Layout{Models: 1}, round, nodes...)[0]
	near(t, "the AUC", e.Metric, .85, .001)
	near(t, "the gain", e.LossGain, .175, .001)
	if e.Nodes != 2 || e.Rows != 100 || e.RareRows != 50 {
		t.Error(e)
	}
	round.MinNodes = 3
	if e := estimate(t, Layout{Models: 1}, round, nodes...); e != nil {
		t.Errorf("two nodes with validation rows are published: %v", e)
	}
}

// A constant's loss gives a node's label rate. Two nodes that differ only in it must send the same
// numbers.
func TestATrainingRoundSendsNoLevel(t *testing.T) {
	l := Layout{Models: 1}
	a := l.Encode(training(Errors{.5, .75}, Errors{.25, .625}), 64, [32]byte{})
	b := l.Encode(training(Errors{.5, .25}, Errors{.25, .125}), 64, [32]byte{})
	if !slices.Equal(a, b) {
		t.Error(a, b)
	}
}

// An exact ratio such as 17/53 would reveal its denominator. An exact level would, with the
// difference, reveal the constant's loss.
func TestNumbersAreBlurred(t *testing.T) {
	l := Layout{Models: 1, Reviews: 1}
	report := training(Errors{.5, .5}, Errors{17. / 53, .3})
	report.Stats = statistics(t, schemas.Boolean, 0, 1)
	report.Reviews = []Review{{}}
	var leads, levels []float64
	for secret := range byte(100) {
		s := l.decode(l.Encode(report, 48, [32]byte{secret}))
		leads = append(leads, s.models[0].excess.Metric/48)
		levels = append(levels, s.level.Loss/48)
	}
	if spread := slices.Max(leads) - slices.Min(leads); spread < 1e-4 || spread > 1e-3 {
		t.Errorf("the lead varies by %g", spread)
	}
	if slices.Min(levels) > .26 || slices.Max(levels) < .49 {
		t.Errorf("the level is between %g and %g; expected 0.25 to 0.5", slices.Min(levels),
			slices.Max(levels))
	}
}

// A variant gets one more of 137 rows wrong at a single node. The sum must not give that number.
func TestOneRowDoesNotRevealTheRowCount(t *testing.T) {
	l := Layout{Models: 2, Reviews: 1}
	report := Report{Models: []Model{{Errors: Errors{Metric: 20. / 137}},
		{Errors: Errors{Metric: 21. / 137}}},
		Reviews: []Review{{}}, Step: 1. / 137, Stats: statistics(t, schemas.Boolean, 0, 1)}
	var rows []float64
	for secret := range byte(100) {
		rows = append(rows, 640/l.decode(l.Encode(report, 640,
			[32]byte{1: secret})).models[1].excess.Metric)
	}
	if slices.Min(rows) > 100 || slices.Max(rows) < 240 {
		t.Errorf("the sum implies %.0f to %.0f rows", slices.Min(rows), slices.Max(rows))
	}
}

// After a drift, the constant's error exceeds the label's variance. Better models must still look
// better.
func TestATrainingCurveHasNoFloor(t *testing.T) {
	round := Round{Stats: statistics(t, schemas.Numeric, 2, 8)}
	rmse := func(squared float64) int64 {
		report := training(Errors{1.5, 1.5}, Errors{squared, squared})
		return estimate(t, Layout{Models: 1}, round, node{report, 100})[0].Metric
	}
	if rmse(.2) >= rmse(.3) {
		t.Error(rmse(.2), rmse(.3))
	}
}

func gains(n int, mean float64) (s eval.Sample) {
	for i := range n {
		s.Add(mean + float64(i%2*2-1))
	}
	return s
}

// The validation labels vary by 40 % less than the statistics say, which is 40 times the models'
// error.
func TestAGapIsRelativeToAGoodModelsOwnError(t *testing.T) {
	report := Report{Constant: Errors{.6, .6},
		Models:  []Model{{Errors: Errors{.0121, .0121}}, {Errors: Errors{.01, .01}}},
		Reviews: []Review{{Gain: gains(100, -.3), Worse: true}, {}}}
	round := Round{Stats: statistics(t, schemas.Numeric, 2, 8), Reviewed: []uint32{0, 1}, MinNodes: 3}
	e := estimate(t, Layout{Models: 2, Reviews: 2}, round, node{report, 400}, node{report, 400},
		node{report, 400}, node{report, 400})
	if gap := float64(e[0].Metric)/float64(e[1].Metric) - 1; gap < .06 || gap > .15 {
		t.Errorf("the RMSE is higher by %g; expected about 0.1", gap)
	}
	// Each node's gain is 3 standard errors below 0, so that of four is 6.
	c := review.ModelOf(e[0].Comparison)
	if c.Gain.Exceeds(-58) || !c.Gain.Exceeds(-62) || c.WorseNodes != 4 || e[1].Comparison != nil {
		t.Error(e)
	}
}

func TestAModelIsComparedWithEachNodesBaseline(t *testing.T) {
	stats := statistics(t, schemas.Boolean, 0, 1)
	for auc, worse := range map[float64]bool{.3: true, .49: false, .8: false} {
		card := scorecard.Card{Rows: 100, Weight: 1, Folds: 10, Model: scorecard.Pair{auc},
			Baselines: []scorecard.Pair{{.5}}, Variances: []scorecard.Pair{{.003}}}
		report := training(Errors{.5, .7}, Errors{1 - auc, .7})
		report.Reviews = []Review{{Card: card}}
		e := estimate(t, Layout{Models: 1, Reviews: 1}, Round{Stats: stats, Reviewed: []uint32{0}},
			node{report, 400}, node{report, 400}, node{report, 400})[0]
		if got := e.Baseline.Scorecard; got.Worse != worse || (got.Verdict == "better") != (auc > .5) {
			t.Errorf("AUC %g: %v", auc, got)
		}
	}
}

func TestASkippedModelHasFewerRows(t *testing.T) {
	stats := statistics(t, schemas.Boolean, 0, 1)
	report := Report{Models: []Model{{}, {}}, Reviews: []Review{{}, {}}}
	skipped := Report{Models: []Model{{}, {Skipped: true}}, Reviews: []Review{{}, {}}}
	e := estimate(t, Layout{Models: 2, Reviews: 2}, Round{Stats: stats, Reviewed: []uint32{0, 1}},
		node{report, 400}, node{skipped, 400})
	if e[1].Rows >= e[0].Rows {
		t.Error(e)
	}
}

func TestALabelOfOneClassHasNoAUC(t *testing.T) {
	round := Round{Stats: statistics(t, schemas.Boolean, 0, 0)}
	e := estimate(t, Layout{Models: 1}, round, node{training(Errors{.5, 0}, Errors{.5, .1}), 100})
	if e[0].Metric != task.Unknown {
		t.Error(e)
	}
}

func TestExtremeNumbersFitTheirDigits(t *testing.T) {
	huge := Errors{math.Inf(1), math.NaN()}
	report := Report{Models: []Model{{Errors: huge}, {}},
		Reviews: []Review{{Gain: gains(2, -1e30)}, {}}}
	round := Round{Stats: statistics(t, schemas.Numeric, 2, 8), Reviewed: []uint32{0, 1}}
	e := estimate(t, Layout{Models: 2, Reviews: 2}, round, node{report, 1 << 20})
	if e[0].Metric <= e[1].Metric || review.ModelOf(e[0].Comparison).Gain.Exceeds(-25) {
		t.Error(e)
	}
}
