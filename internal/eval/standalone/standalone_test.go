package standalone

import (
	"context"
	"errors"
	"math/rand/v2"
	"reflect"
	"slices"
	"testing"

	"choir.example/fedavg"
	"choir.example/internal/eval/stopping"
	"choir.example/internal/job/family"
	"choir.example/model"
	"choir.example/model/task"
)

const inputs = 20

func algorithm(t *testing.T, s fedavg.Settings) *fedavg.Algorithm {
	t.Helper()
	a, err := s.Algorithm([]int{inputs}, 1)
	if err != nil {
		t.Fatal(err)
	}
	return a
}

func network(t *testing.T) *fedavg.Algorithm {
	return algorithm(t, fedavg.Settings{
		Architecture: model.Architecture{Name: "mlp", Hidden: []int{32}},
		Local:        fedavg.LocalSettings{Epochs: 2, Batch: 4, LearningRate: .1}})
}

// noisy returns a small training set whose label depends weakly on the first input, so that a
// network soon overfits.
func noisy(seed uint64) Examples {
	rng := rand.New(rand.NewPCG(seed, 0))
	draw := func(n int) (x, y []float32) {
		x, y = make([]float32, n*inputs), make([]float32, n)
		for i := range x {
			x[i] = float32(rng.NormFloat64())
		}
		for i := range y {
			if float64(x[i*inputs])+rng.NormFloat64() > 0 {
				y[i] = 1
			}
		}
		return x, y
	}
	e := Examples{Task: task.ForClasses(1)}
	e.X, e.Y = draw(100)
	x, y := draw(1000)
	e.Validate = func(p task.Predictor) (model.Evaluation, error) {
		return task.Evaluate(e.Task, p, 1, x, y), nil
	}
	return e
}

func TestKeepsTheBestPassAndStopsEarly(t *testing.T) {
	a, rows := network(t), noisy(1)
	params := a.Network.Initial(1)
	done, err := Train(t.Context(), ForJob(a, 3, stopping.Rule{}), params, rows)
	if err != nil {
		t.Fatal(err)
	}
	if passes := len(done.Curve); passes <= done.BestPass || passes >= defaultPasses {
		t.Errorf("kept pass %d of %d", done.BestPass, passes)
	}
	kept, err := rows.measure(a.Network, params, done.BestPass, nil)
	if err != nil || !slices.Equal(kept.Values, done.Best.Values) {
		t.Errorf("the parameters give %v, the kept pass gave %v: %v", kept, done.Best, err)
	}
	if last := done.Curve[len(done.Curve)-1]; last.Values[0] >= kept.Values[0] {
		t.Errorf("the last pass has AUC %d, the kept one %d", last.Values[0], kept.Values[0])
	}
}

func TestFollowsTheJobsRule(t *testing.T) {
	a := network(t)
	done, err := Train(t.Context(), ForJob(a, 50, stopping.Rule{Patience: 2}),
		a.Network.Initial(1), noisy(1))
	if err != nil || len(done.Curve) != done.BestPass+2 {
		t.Errorf("patience 2: kept pass %d of %d: %v", done.BestPass, len(done.Curve), err)
	}
	done, err = Train(t.Context(), ForJob(a, 3, stopping.Rule{Patience: 10}),
		a.Network.Initial(1), noisy(1))
	if err != nil || len(done.Curve) != 3 {
		t.Errorf("3 rounds: %d passes: %v", len(done.Curve), err)
	}
}

func TestWithoutValidationRowsTheLastPassIsKept(t *testing.T) {
	a := network(t)
	cfg := ForJob(a, 4, stopping.Rule{})
	cfg.Continue = func(finished int) bool { return finished < 30 }
	none := func(task.Predictor) (model.Evaluation, error) { return model.Evaluation{}, nil }
	var trained [][]float32
	for _, validate := range []func(task.Predictor) (model.Evaluation, error){nil, none} {
		rows, params := noisy(2), a.Network.Initial(1)
		rows.Validate = validate
		done, err := Train(t.Context(), cfg, params, rows)
		if err != nil || done.BestPass != 30 || done.Curve != nil {
			t.Errorf("%+v, %v", done, err)
		}
		trained = append(trained, params)
	}
	if !slices.Equal(trained[0], trained[1]) || slices.Equal(trained[0], a.Network.Initial(1)) {
		t.Error("the two trainings differ, or changed nothing")
	}
}

func TestAnErrorLeavesTheKeptPass(t *testing.T) {
	a, rows := network(t), noisy(3)
	cfg := ForJob(a, 20, stopping.Rule{})
	cfg.Continue = func(finished int) bool { return finished < 2 }
	want := a.Network.Initial(1)
	if _, err := Train(t.Context(), cfg, want, rows); err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	cfg.Continue = func(finished int) bool {
		if finished == 2 {
			cancel()
		}
		return true
	}
	got := a.Network.Initial(1)
	done, err := Train(ctx, cfg, got, rows)
	if !errors.Is(err, context.Canceled) || done.BestPass == 0 || !slices.Equal(got, want) {
		t.Errorf("kept pass %d: %v", done.BestPass, err)
	}
}

func TestLeavesOutLogitAdjustment(t *testing.T) {
	a := network(t)
	a.Local.LogitAdjustment = true
	if ForJob(a, 5, stopping.Rule{}).Pass.LogitAdjustment {
		t.Error("a model alone must learn its own rows' class frequencies")
	}
}

func TestLocalStepsDoNotShortenAPass(t *testing.T) {
	a := network(t)
	a.Local.Steps = 1
	if pass := ForJob(a, 3, stopping.Rule{}).Pass; pass.Steps != 0 || pass.Epochs < 1 {
		t.Errorf("a pass has %d steps and %d epochs, want whole epochs", pass.Steps, pass.Epochs)
	}
}

func TestTreesAreValidatedIncrementallyWithTheSameResult(t *testing.T) {
	const bins = 9
	trees, err := model.Spec{Input: []int{inputs}, Loss: "logistic", Layers: []model.LayerSpec{{
		Name: "trees", Kind: model.TreesName, Units: 1, Trees: 30, Depth: 3, Bins: 8, Rate: .2,
		Rows: slices.Repeat([]int{bins}, inputs)}}}.Compile()
	if err != nil {
		t.Fatal(err)
	}
	rows := noisy(1)
	for i, v := range rows.X {
		rows.X[i] = float32(min(max(int(2*v)+5, 1), bins))
	}
	cfg := Default(trees)
	cfg.Passes = 40 // the last passes refit leaves, which makes cached scores stale
	var results []Result
	for _, rows.OwnCache = range []bool{false, true} {
		rows.Validate = func(p task.Predictor) (model.Evaluation, error) {
			if _, plain := p.(family.Incremental); plain != rows.OwnCache {
				t.Fatalf("OwnCache is %v, but the predictor is a %T", rows.OwnCache, p)
			}
			return task.Evaluate(rows.Task, p, 1, rows.X, rows.Y), nil
		}
		done, err := Train(t.Context(), cfg, trees.Initial(1), rows)
		if err != nil {
			t.Fatal(err)
		}
		results = append(results, done)
	}
	if len(results[0].Curve) <= 30 || !reflect.DeepEqual(results[0], results[1]) {
		t.Errorf("with cached scores: %+v\nwithout: %+v", results[0], results[1])
	}
}
