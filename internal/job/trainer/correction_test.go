//go:build unix

package trainer

import (
	"os"
	"strings"
	"testing"

	"choir.example/fedavg"
	"choir.example/internal/testutil/python"
	"choir.example/internal/testutil/tier"
	"choir.example/model"
)

// loops opens testdata/loops.py. The returned function trains the script's bias and weight, which
// start at 0, with the loop given as a Python expression.
func loops(t *testing.T) func(loop string, l fedavg.LocalConfig) ([]float32, int, error) {
	script, err := os.ReadFile("testdata/loops.py")
	if err != nil {
		t.Fatal(err)
	}
	command, start := python.Trainer(t, t.TempDir(), "torch,opacus", string(script))
	// With a socket, a failed round costs only a fork, not another import of PyTorch.
	p, m := opened(t, listening(t, command), model.Architecture{Model: start})
	return func(loop string, l fedavg.LocalConfig) (params []float32, steps int, err error) {
		s, err := p.Open(m, Caller{Job: loop})
		if err != nil {
			t.Fatal(err)
		}
		defer s.Close()
		s.X, s.Y = make([]float32, 6), make([]float32, 3)
		l.Epochs, l.Batch, l.Rate = 1, 1, .25
		steps, _, err = s.Train(t.Context(), l,
			func(_ int, part []float32) { params = append(params, part...) })
		return params, steps, err
	}
}

// Each loop takes two steps of 1/4 with gradients of 1. With μ = 1 the steps are -1/4 and -3/16,
// and twice that with a shift of 1. All loops share a process, so a hook that was not removed would
// be detected.
func TestCorrectionOnceForEachStep(t *testing.T) {
	tier.Python.Require(t)
	t.Parallel()
	train := loops(t)
	both := fedavg.LocalConfig{Mu: 1, Shift: []float32{1, 1}}
	check := func(loop string, l fedavg.LocalConfig, wantSteps int, want ...float32) {
		t.Helper()
		got, steps, err := train(loop, l)
		if err != nil || !near(got, want) || steps != wantSteps {
			t.Errorf("%s with μ = %v and shift %v: %v in %d steps, want %v in %d: %v",
				loop, l.Mu, l.Shift, got, steps, want, wantSteps, err)
		}
	}
	for _, loop := range []string{
		"made_before_serve()", "plain(sgd())", "plain(sgd(), parts=4)", "plain(sgd(), clip=2)",
		"plain(sgd(maximize=True), sign=-1)", "plain(Subclass())", "plain(Wrapper(sgd()))",
		"plain(Wrapper(sgd(), every=2), batches=4)", "scaled(sgd())", "scaled(sgd(), unscale=True)",
		"scaled(sgd(fused=True))", "scaled(sgd(fused=True), unscale=True)", "private(parts=1)",
		"private(parts=2)", "with_closure()", "two_optimisers()", "one_gradient_twice()",
		"unfrozen_in_loop()", "unfrozen_in_loop()", "late_optimiser(clear=True)", "own_term()",
		"own_correction('weight', 'bias')", "own_correction('bias')", "half_manual()",
		"partial(sgd(net.weight)), partial(sgd(net.bias))", "measure(), plain(sgd())",
	} {
		check(loop, both, 2, -7./8, -7./8)
		check(loop, fedavg.LocalConfig{Mu: 1}, 2, -7./16, -7./16)
		check(loop, fedavg.LocalConfig{}, 2, -.5, -.5)
	}
	// Without an optimiser, the node assumes one step for each of the three rows.
	for _, loop := range []string{"manual()", "manual(discard=True)", "functional()",
		"manual_correction(first=True)", "manual(), measure()", "measure(), manual()"} {
		check(loop, both, 3, -7./8, -7./8)
	}
	for _, loop := range []string{"partial(sgd(net.weight))", "partial(sgd(net.weight), parts=2)",
		"scaled(sgd(net.weight))", "plain(sgd(net.weight), parts=2, clip=4)"} {
		check(loop, both, 2, 0, -7./8)
		check(loop, fedavg.LocalConfig{Mu: 1}, 2, 0, -7./16)
	}
	check("bias_without_gradient()", both, 2, -7./16, -7./8)
	check("scaled(sgd(), batches=1)", both, 3, 0, 0) // its only step is skipped
	check("lbfgs()", both, 1, -2, -2)                // the minimum of 2w + w²/2
}

func TestIgnoredCorrectionFailsTheRound(t *testing.T) {
	tier.CostlyPython.Require(t)
	t.Parallel()
	train := loops(t)
	for loop, want := range map[string]string{
		"bias_on_a_copy()":               "bias changed without the strategy's correction",
		"unused_optimiser()":             "weight changed without the strategy's correction",
		"after_an_error()":               "continued after an error in step()",
		"manual(parts=2)":                "several gradients for one step",
		"functional(parts=2)":            "several gradients for one step",
		"manual(parts=2), plain(sgd())":  "several gradients for one step",
		"slow_bias()":                    "bias had several gradients for one step",
		"measure(), unused_optimiser()":  "weight changed without the strategy's correction",
		"manual_private()":               "update the parameters with the Opacus DPOptimizer",
		"manual_correction(first=False)": "both choir and your loop added",
		"own_term(first=False)":          "both choir and your loop added",
		"late_optimiser(clear=False)":    "create the optimiser before the first backward",
		"plain(Wrapper([sgd()]))":        "keep the inner optimiser in an attribute",
		"scaled(Unscaling())":            "use a torch.optim optimiser",
	} {
		_, _, err := train(loop, fedavg.LocalConfig{Mu: 1})
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, want %q", loop, err, want)
		}
	}
}
