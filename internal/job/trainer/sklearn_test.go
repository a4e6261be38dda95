//go:build unix

package trainer

import (
	"math/rand/v2"
	"os/exec"
	"strings"
	"testing"

	"choir.example/fedavg"
	"choir.example/internal/testutil/python"
	"choir.example/internal/testutil/tier"
	"choir.example/model"
)

const estimators = `
import choir, os
from sklearn.linear_model import *
from sklearn.neural_network import *
choir.serve(`

// Estimators train unmodified, and choir's own layers then make the same predictions.
func TestTrainerOfScikitLearn(t *testing.T) {
	tier.Python.Require(t)
	python.With(t, "sklearn")
	const mlp = "[8], learning_rate_init=.02, random_state=0"
	const sgd = "SGDClassifier('log_loss', alpha=.01, random_state=0)"
	for _, c := range []struct {
		estimator, loss, flags string
		input                  []int
		outputs                int
	}{
		{sgd, "logistic", "--features 2", []int{2}, 1},
		{sgd, "softmax", "--features 2", []int{2}, 2},
		{sgd, "softmax", "--features 12 --classes 3", []int{2, 2, 3}, 3},
		{"SGDRegressor(random_state=0).fit([[0, 1]], [0])", "squared", "", []int{2}, 1},
		{"MLPClassifier(" + mlp + ")", "softmax", "--features 3 --classes 3", []int{3}, 3},
		{"MLPRegressor(hidden_layer_sizes=" + mlp + ", activation='logistic')", "squared",
			"--features 2", []int{2}, 1},
	} {
		t.Run(c.estimator+c.loss, func(t *testing.T) {
			if c.loss != "logistic" {
				tier.CostlyPython.Require(t)
			}
			t.Parallel()
			command, start := python.Packaged(t, t.TempDir(), "sklearn", estimators+c.estimator+")",
				strings.Fields(c.flags)...)
			a := model.Architecture{Model: start, Loss: c.loss}
			p, _ := opened(t, Config{Command: command}, model.Architecture{Model: start})
			m, err := a.ReadExternal(model.Head{}, c.input, c.outputs, nil)
			if err != nil {
				t.Fatal(err)
			}
			x, y := learnable(m.Network.Inputs(), c.outputs, c.loss)
			before := m.Network.LossOf(predicted(t, p, m, x...), y)
			for round := range uint64(3) {
				s, err := p.Open(m, Caller{Round: round + 1})
				s.X, s.Y = x, y
				if err == nil {
					_, _, err = s.Train(t.Context(), fedavg.LocalConfig{Epochs: 3, Batch: 20},
						func(at int, part []float32) { copy(m.Params[at:], part) })
				}
				if err != nil {
					t.Fatal(err)
				}
			}
			want := predicted(t, p, m, x...)
			if after := m.Network.LossOf(want, y); after > before/2 {
				t.Errorf("the loss goes from %v to %v", before, after)
			}
			native, err := m.Native()
			if (err != nil) != (c.outputs == 2) { // scikit-learn has one logit for two classes
				t.Fatalf("in choir's layers: %v", err)
			} else if err == nil {
				got := make([]float32, len(want))
				native.Predictor().Predict(x, got)
				if !near(got, want) {
					t.Errorf("choir answers %v, want %v", got[:3], want[:3])
				}
			}
		})
	}
}

// learnable returns rows whose label is a linear rule of their first features.
func learnable(features, outputs int, loss string) (x, y []float32) {
	rng := rand.New(rand.NewPCG(1, 2))
	for range 200 {
		for range features {
			x = append(x, float32(rng.NormFloat64()))
		}
		row, best := x[len(x)-features:], 0
		for i := range max(outputs, 2) {
			if row[i] > row[best] {
				best = i
			}
		}
		y = append(y, float32(best))
		if loss == "squared" {
			y[len(y)-1] = row[0] - row[1]
		}
	}
	return x, y
}

func TestEstimatorsThatDoNotFitNameTheFix(t *testing.T) {
	tier.CostlyPython.Require(t)
	t.Parallel()
	command, start := python.Packaged(t, t.TempDir(), "sklearn",
		estimators+"eval(os.environ.get('ESTIMATOR', 'SGDClassifier()')))", "--features", "5")
	p, m := opened(t, Config{Command: command}, model.Architecture{Model: start})
	_, _, err := trained(t.Context(), p, m, "", fedavg.LocalConfig{Epochs: 1})
	if err == nil || !strings.Contains(err.Error(), "save it again with --features 2 --classes 2") {
		t.Error(err)
	}
	for estimator, want := range map[string]string{
		"SGDClassifier()": "--save needs --features", "LogisticRegression()": "that has partial_fit",
		"SGDRegressor(average=True)": "set average=False",
	} {
		c := exec.Command(command[0], command[1], "--save", start)
		c.Env = append(c.Environ(), "ESTIMATOR="+estimator)
		if out, err := c.CombinedOutput(); err == nil || !strings.Contains(string(out), want) {
			t.Errorf("%s: %s, want %q", estimator, out, want)
		}
	}
}
