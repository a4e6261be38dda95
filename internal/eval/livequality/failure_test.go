package livequality

import (
	"math"
	"math/rand/v2"
	"slices"
	"testing"

	"choir.example/internal/eval/scorecard"
	"choir.example/model/task"
	choirv1 "choir.example/proto/choir/v1"
)

func failureOf(rare bool, nodes ...NodeReport) *Failure {
	return Assess(&choirv1.Figure{Key: nodes[0].Condition.Metric}, rare, 103, nodes).Failure
}

func basketReport(served float64, baskets int64) NodeReport {
	n := report("ndcg@10", baskets, float64(baskets), pairs{{served}})
	AddBaselines(n.Condition, Score{Weight: 1}.WithBaselines(.1, .3))
	return n
}

func TestAFailureNamesItsNodeForEveryMetric(t *testing.T) {
	for metric, c := range map[string]struct{ good, bad NodeReport }{
		"auc": {report("auc", 9000, 2000, pairs{{.85}, {.5}}),
			report("auc", 900, 200, pairs{{.15}, {.5}})},
		"accuracy": {report("accuracy", 9000, 9000, pairs{{.9, .3}, {.5, 1}}),
			report("accuracy", 900, 900, pairs{{.1, 3}, {.5, 1}})},
		"loss": {report("accuracy", 9000, 9000, pairs{{.9, .1}, {.9, .4}}),
			report("accuracy", 900, 900, pairs{{.85, 1.2}, {.9, .4}})},
		"rmse": {report("rmse", 9000, 9000, pairs{{.25, .4}, {1, .8}}),
			report("rmse", 900, 900, pairs{{3, 1.4}, {1, .8}})},
		"ndcg@10": {basketReport(.4, 9000), basketReport(.1, 900)},
	} {
		c.bad.Node = "b"
		rare := metric == scorecard.CrossEntropy
		f := failureOf(rare, c.good, c.bad)
		if f == nil || f.Metric != metric || !slices.Equal(f.Nodes, []string{"b"}) {
			t.Errorf("%s: %+v", metric, f)
		}
		if f := failureOf(rare, c.good); f != nil {
			t.Errorf("%s of the good node: %+v", metric, f)
		}
	}
}

func TestWhatIsNoFailure(t *testing.T) {
	usual := pairs{{.5, .55}, {1, .8}}
	for name, n := range map[string]NodeReport{
		"a small gap":    report("auc", 900_000, 200_000, pairs{{.47}, {.5}}),
		"an outlier":     report("rmse", 900, 900, pairs{{400, 1.3}, {1, .8}}),
		"an unusual day": report("rmse", 900, 900, usual, usual, pairs{{25, 5}, {1, .8}}),
		"few baskets":    basketReport(.15, 60),
	} {
		if f := failureOf(false, n); f != nil {
			t.Errorf("%s: %+v", name, f)
		}
	}
}

// A model that only equals its baseline is the hardest case among those that are not worse.
func TestNoiseInSmallShopsIsNoFailure(t *testing.T) {
	const seed = 1
	rng := rand.New(rand.NewPCG(seed, seed))
	auc := func(rows int) NodeReport {
		out, y := make([]float32, rows), make([]float32, rows)
		for i := range y {
			out[i], y[i] = float32(rng.NormFloat64()), float32(min(i%5, 1))
		}
		labels := task.ForClasses(1)
		s := ScoreOf(labels, new(labels.Measure(out, y)))
		return report("auc", s.Rows, s.Weight, pairs{{*s.Value("auc")}, {.5}})
	}
	rmse := func(rows int) NodeReport {
		all := pairs{{}, {}}
		for range rows {
			for i := range all {
				e := math.Exp(rng.NormFloat64()) - 1.65
				all[i][0] += e * e / float64(rows)
				all[i][1] += math.Abs(e) / float64(rows)
			}
		}
		return report("rmse", int64(rows), float64(rows), all)
	}
	for range 1000 {
		for _, n := range []NodeReport{auc(50), auc(200), rmse(50), rmse(400)} {
			if f := failureOf(false, n); f != nil {
				t.Errorf("seed %d: %+v", seed, f)
			}
		}
	}
}
