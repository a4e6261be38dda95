package livequality

import (
	"fmt"
	"math"
	"math/rand/v2"
	"testing"

	"choir.example/internal/eval/scorecard"
	"choir.example/internal/testutil/tier"
	"choir.example/model"
	"choir.example/model/task"
	choirv1 "choir.example/proto/choir/v1"
)

type pairs = []scorecard.Pair

// report returns a node's report with a point on each day from 100. An RMSE is squared in `days`.
func report(metric string, rows int64, weight float64, days ...pairs) NodeReport {
	m := &choirv1.ModelCondition{Metric: metric}
	for i, all := range days {
		s := Score{Rows: rows, Weight: weight, Sum: weight * all[0][0]}
		AddPoint(m, uint32(100+i), s)
		if len(all) > 1 {
			AddCard(m, s.card(all...).Card, false)
		}
	}
	return NodeReport{Node: "a", Condition: sanitizeModel(m)}
}

func scorecardOf(rare bool, nodes ...NodeReport) *choirv1.Scorecard {
	return Assess(&choirv1.Figure{Key: nodes[0].Condition.Metric}, rare, 103, nodes).Scorecard
}

func TestLiveScorecards(t *testing.T) {
	oneDay, farWorse := report("rmse", 500, 500, pairs{{1.2, .9}, {1, .8}}), pairs{{100, 5}, {1, .5}}
	oneDay.Condition.Cards[0].FewPeriods = 1
	if got := scorecardOf(false, oneDay, report("rmse", 900, 900, pairs{{1}})); got != nil {
		t.Errorf("the only node with a card speaks for all: %v", got)
	}
	rare := report("auc", 9000, 36, pairs{{.9012, .3149}, {.5, .00404}})
	for want, got := range map[string]*choirv1.Scorecard{
		// Each node has a baseline of 1, but the sums are √25, √41 and √16. The third node has no card.
		"rmse 3000000 4000000 2 better 0 0": scorecardOf(false,
			report("rmse", 500, 500, pairs{{9, 2}, {1, 1}, {81, 7}, {16, 3}}),
			report("rmse", 500, 500, pairs{{9, 2}, {49, 5}, {1, 1}, {16, 3}}),
			report("rmse", 500, 500, pairs{{100}})),
		"auc 900000 500000 0 better 310000 4000": scorecardOf(false, rare),
		"auc 870000 500000 0 better 310000 4000": scorecardOf(false, rare,
			report("auc", 1000, 250, pairs{{.6, .31}, {.5, .004}})),
		"auc 520000 500000 0 not_better 0 0": scorecardOf(false,
			report("auc", 900, 200, pairs{{.52, 0}, {.5, 0}})),
		"auc 520000 500000 0 too_few_rows 0 0": scorecardOf(false,
			report("auc", 900, 9, pairs{{.52, 0}, {.5, 0}})),
		"loss 200000 400000 0 better 0 0": scorecardOf(true,
			report("accuracy", 900, 900, pairs{{.9, .2}, {.9, .4}})),
		"accuracy 900000 900000 0 not_better 0 0": scorecardOf(false,
			report("accuracy", 900, 900, pairs{{.9, .4}, {.9, .4}})),
		"rmse 1100000 1000000 0 too_few_rows 0 0": scorecardOf(false, oneDay, oneDay, oneDay),
		"rmse 10000000 1000000 0 not_better 0 0":  scorecardOf(false, report("rmse", 60, 60, farWorse)),
	} {
		if text := fmt.Sprintln(got.Metric, got.Model, got.Baseline, got.Strongest, got.Verdict,
			got.AveragePrecision, got.BaselinePrecision); text != want+"\n" {
			t.Errorf("got %swant %s", text, want)
		}
	}
}

func TestInvalidCardsAreDropped(t *testing.T) {
	good, nan := []float32{.7, .5}, float32(math.NaN())
	m := report("auc", 100, 20, pairs{{.7}}, pairs{{.7}}, pairs{{.7}}, pairs{{.7}}).Condition
	for i, c := range []*choirv1.LiveCard{{Day: 103, First: good, Second: good}, nil,
		{Day: 100, First: good, Second: good}, {Day: 104, First: good, Second: good},
		{Day: 103, First: good}, {Day: 103, First: good[:1], Second: good[:1]},
		{Day: 103, First: []float32{2, .5}, Second: good},
		{Day: 103, First: good, Second: []float32{.5, nan}}} {
		m.Cards = []*choirv1.LiveCard{c, c}
		if got := sanitizeModel(m).Cards; len(got) != max(1-i, 0) {
			t.Errorf("card %d: %v", i, got)
		}
	}
}

// A healthy model has an AUC of 0.74, or explains a third of the variance.
func TestLiveVerdictsInASimulation(t *testing.T) {
	tier.Long.Require(t)
	rng := rand.New(rand.NewPCG(1, 1))
	numbers := func(signal float64, noise func(day, row int) (y, bias float64)) func(int, int) pairs {
		return func(day, rows int) pairs {
			all := pairs{{}, {}}
			for row := range rows {
				x := rng.NormFloat64()
				y, bias := noise(day, row)
				y += signal * x
				for i, e := range []float64{y - max(signal, .05)*x - bias, y} {
					all[i][0] += e * e / float64(rows)
					all[i][1] += math.Abs(e) / float64(rows)
				}
			}
			return all
		}
	}
	normal := func(int, int) (_, _ float64) { return rng.NormFloat64(), 0 }
	tail := func(int, int) (_, _ float64) { return (math.Exp(rng.NormFloat64()) - 1.65) / 2.16, 0 }
	outlier := func(_, row int) (_, _ float64) {
		return rng.NormFloat64() + float64(max(1-row, 0))*math.Exp(10*rng.Float64()), 0
	}
	oddDay := func(day, _ int) (_, _ float64) { return rng.NormFloat64(), float64(day / 2 * 5) }
	ranks := func(signal float32) func(int, int) pairs {
		return func(_, rows int) pairs {
			out, y := make([]float32, rows), make([]float32, rows)
			for i := range y {
				out[i] = float32(rng.NormFloat64())
				if rng.Float64() < model.Probability(signal*out[i]) {
					y[i] = 1
				}
			}
			labels := task.ForClasses(1)
			return pairs{{*ScoreOf(labels, new(labels.Measure(out, y))).Value("auc")}, {.5}}
		}
	}
	const trials = 300
	for _, c := range []struct {
		name, metric string
		healthy      bool
		draw         func(day, rows int) pairs
	}{{"normal", "rmse", true, numbers(.7, normal)}, {"long tail", "rmse", true, numbers(.7, tail)},
		{"outliers", "rmse", true, numbers(.7, outlier)}, {"odd day", "rmse", true, numbers(.7, oddDay)},
		{"signal", "auc", true, ranks(1)}, {"noise", "auc", false, ranks(0)},
		{"noise", "rmse", false, numbers(0, normal)}, {"tail noise", "rmse", false, numbers(0, tail)}} {
		for _, size := range [][2]int{{1, 250}, {3, 70}, {3, 1000}} {
			rows, verdicts := size[1], map[string]int{}
			weight := map[string]int{"rmse": rows, "auc": rows / 4}[c.metric]
			for range trials {
				var days []pairs
				for day := range size[0] {
					days = append(days, c.draw(day, rows))
				}
				verdicts[scorecardOf(false, report(c.metric, int64(rows), float64(weight), days...)).Verdict]++
			}
			t.Log(c.metric, c.name, size, verdicts)
			missed := verdicts["better"] > trials/100 || rows == 1000 && verdicts["not_better"] < .95*trials
			if c.healthy && verdicts["not_better"] > 0 || !c.healthy && missed {
				t.Error("wrong verdicts")
			}
		}
	}
}
