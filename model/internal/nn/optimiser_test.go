package nn

import (
	"math"
	"slices"
	"strings"
	"testing"
)

// reference is a float64 implementation of an optimiser that follows its paper.
type reference struct {
	Optimiser
	mean, squares []float64
	steps         int
}

func (r *reference) step(w, g []float64, rate float64) {
	if r.mean == nil {
		r.mean, r.squares = make([]float64, len(w)), make([]float64, len(w))
	}
	r.steps++
	for i := range w {
		gi := g[i]
		if r.Kind != "adamw" {
			gi += r.Decay * w[i]
		}
		switch r.Kind {
		case "momentum":
			r.mean[i] = .8*r.mean[i] + gi
			w[i] -= rate * r.mean[i]
		case "nesterov":
			r.mean[i] = .8*r.mean[i] + gi
			w[i] -= rate * (gi + .8*r.mean[i])
		case "rmsprop":
			r.squares[i] = .99*r.squares[i] + .01*gi*gi
			w[i] -= rate * gi / (math.Sqrt(r.squares[i]) + 1e-8)
		case "adagrad":
			r.squares[i] += gi * gi
			w[i] -= rate * gi / (math.Sqrt(r.squares[i]) + 1e-8)
		case "adam", "adamw":
			r.mean[i] = .9*r.mean[i] + .1*gi
			r.squares[i] = .999*r.squares[i] + .001*gi*gi
			m, v := r.mean[i]/(1-math.Pow(.9, float64(r.steps))),
				r.squares[i]/(1-math.Pow(.999, float64(r.steps)))
			if r.Kind == "adamw" {
				w[i] -= rate * r.Decay * w[i]
			}
			w[i] -= rate * m / (math.Sqrt(v) + 1e-8)
		default:
			w[i] -= rate * gi
		}
	}
}

// linearGradient returns the gradient of half the mean squared error of a linear model with a bias,
// in float64.
func linearGradient(w []float64, x, y []float32) []float64 {
	k := len(w) - 1
	g := make([]float64, len(w))
	for i, target := range y {
		e := w[k] - float64(target)
		for j := range k {
			e += w[j] * float64(x[i*k+j])
		}
		for j := range k {
			g[j] += e * float64(x[i*k+j]) / float64(len(y))
		}
		g[k] += e / float64(len(y))
	}
	return g
}

// TestOptimisers compares twelve steps on all examples of a linear model with the papers' formulas
// in float64, with and without weight decay.
func TestOptimisers(t *testing.T) {
	network := compile(t, Spec{[]int{3}, []LayerSpec{{Kind: "dense", Units: 1}}, "squared"})
	x, y := reals(3*10), reals(10)
	for _, kind := range sortedNames(optimisers) {
		for _, decay := range []float64{0, .1} {
			o := Optimiser{Kind: kind, Decay: decay}
			if kind == "momentum" || kind == "nesterov" {
				o.Momentum = .8
			}
			params := network.Initial(1)
			w, r := wide(params), reference{Optimiser: o}
			for range 12 {
				r.step(w, linearGradient(w, x, y), .05)
			}
			if _, err := newTrainer(t, network, 10).Train(t.Context(), params, x, y,
				TrainConfig{Epochs: 12, Rate: .05, Optimiser: o}); err != nil {
				t.Fatal(err)
			}
			for i, v := range params {
				if math.Abs(float64(v)-w[i]) > 1e-5 {
					t.Errorf("%s, decay %v: parameter %d is %v, want %v", kind, decay, i, v, w[i])
				}
			}
		}
	}
}

// TestGradientDescent checks that full-batch descent takes one step per epoch, using the mean
// gradient of all examples, regardless of the batch size.
func TestGradientDescent(t *testing.T) {
	network := compile(t, MLP(4, 5))
	x, y, start := reals(4*10), indices(10, 2), network.Initial(1)
	cfg := TrainConfig{Epochs: 3, Rate: .5, Optimiser: Optimiser{Kind: "gd"}}
	small := train(t, newTrainer(t, network, 3), start, x, y, cfg)
	cfg.Optimiser.Kind = "sgd"
	large := train(t, newTrainer(t, network, 10), start, x, y, cfg)
	for i, v := range small {
		if math.Abs(float64(v-large[i])) > 1e-6 {
			t.Errorf("parameter %d is %v in chunks of 3, %v at once", i, v, large[i])
		}
	}
}

// TestClip checks that a gradient above the clipping norm is scaled down to that norm, and that a
// smaller gradient is unchanged.
func TestClip(t *testing.T) {
	network := compile(t, MLP(4, 5))
	x, y, start := reals(4*10), indices(10, 2), network.Initial(1)
	moved := func(clip float64) float64 {
		after := train(t, newTrainer(t, network, 10), start, x, y,
			TrainConfig{Epochs: 1, Rate: 1, Clip: clip})
		sum := 0.0
		for i, v := range after {
			sum += float64(v-start[i]) * float64(v-start[i])
		}
		return math.Sqrt(sum)
	}
	free := moved(0)
	if got := moved(free / 3); math.Abs(got-free/3) > 1e-5*free {
		t.Errorf("clipped to %v the step is %v long", free/3, got)
	}
	if got := moved(free * 3); math.Abs(got-free) > 1e-5*free {
		t.Errorf("a step of %v is %v long under a clip of %v", free, got, 3*free)
	}
}

// TestProximal starts at the global parameters, so FedProx's proximal term is zero in the first
// step and pulls back towards them in later steps.
func TestProximal(t *testing.T) {
	network := compile(t, Spec{[]int{3}, []LayerSpec{{Kind: "dense", Units: 1}}, "squared"})
	x, y, start := reals(3*10), reals(10), network.Initial(1)
	w, global := wide(start), wide(start)
	for range 5 {
		g := linearGradient(w, x, y)
		for i := range w {
			w[i] -= .1 * (g[i] + .7*(w[i]-global[i]))
		}
	}
	after := train(t, newTrainer(t, network, 10), start, x, y,
		TrainConfig{Epochs: 5, Rate: .1, Adjust: Proximal(start, .7)})
	for i, v := range after {
		if math.Abs(float64(v)-w[i]) > 1e-5 {
			t.Errorf("parameter %d is %v, want %v", i, v, w[i])
		}
	}
}

// TestOptimisersKeepNothingBetweenTrainings checks that earlier training runs do not affect the
// next run, and that the next run allocates nothing.
func TestOptimisersKeepNothingBetweenTrainings(t *testing.T) {
	network := compile(t, MLP(4, 5))
	x, y, start := reals(4*10), indices(10, 2), network.Initial(1)
	for _, kind := range sortedNames(optimisers) {
		cfg := TrainConfig{Epochs: 3, Rate: .01, Seed: 1, Clip: 1,
			Optimiser: Optimiser{Kind: kind, Decay: .01}}
		trainer := newTrainer(t, network, 4)
		first := train(t, trainer, start, x, y, cfg)
		if !slices.Equal(first, train(t, trainer, start, x, y, cfg)) {
			t.Errorf("%s: a second training goes elsewhere", kind)
		}
		if n := testing.AllocsPerRun(2, func() {
			_, _ = trainer.Train(t.Context(), first, x, y,
				cfg)
		}); n != 0 {
			t.Errorf("%s: a training allocates %v times", kind, n)
		}
	}
}

func TestSchedules(t *testing.T) {
	for _, c := range []struct {
		s    Schedule
		want []float64 // for ten steps, two per epoch
	}{
		{Schedule{}, []float64{1, 1, 1, 1, 1, 1, 1, 1, 1, 1}},
		{Schedule{Kind: "constant", Warmup: 4}, []float64{.25, .5, .75, 1, 1, 1, 1, 1, 1, 1}},
		{Schedule{Kind: "step", Every: 2, Factor: .5}, []float64{1, 1, 1, 1, .5, .5, .5, .5, .25, .25}},
		{Schedule{Kind: "cosine"},
			[]float64{1, .975528, .904508, .793893, .654508, .5, .345492, .206107, .095492, .024472}},
		{Schedule{Kind: "cosine", Warmup: 2},
			[]float64{.5, 1, 1, .961940, .853553, .691342, .5, .308658, .146447, .038060}},
	} {
		if err := c.s.Validate(); err != nil {
			t.Fatal(err)
		}
		for i, want := range c.want {
			if got := c.s.at(i, 10, 2); math.Abs(got-want) > 1e-6 {
				t.Errorf("%+v: step %d at %v, want %v", c.s, i, got, want)
			}
		}
	}
}

func TestTrainConfigRefuses(t *testing.T) {
	for want, cfg := range map[string]TrainConfig{
		`optimiser "sgdx"; expected one of adagrad, adam`: {Optimiser: Optimiser{Kind: "sgdx"}},
		"optimiser: momentum is 1; expected": {Optimiser: Optimiser{Kind: "momentum",
			Momentum: 1}},
		"optimiser: beta1 is -1; expected a value of at least 0 " +
			"and below 1": {Optimiser: Optimiser{Beta1: -1}},
		"optimiser: decay is 1; expected a value of at least 0 " +
			"and below 1": {Optimiser: Optimiser{Decay: 1}},
		"optimiser: momentum does not apply to sgd; it applies only to momentum, " +
			"nesterov": {Optimiser: Optimiser{Momentum: .9}},
		"optimiser: momentum does not apply to adam; it applies only to momentum, " +
			"nesterov": {Optimiser: Optimiser{Kind: "adam", Momentum: .9}},
		"optimiser: beta1 does not apply to rmsprop; it applies only to " +
			"adam, adamw": {Optimiser: Optimiser{Kind: "rmsprop", Beta1: .9}},
		"optimiser: beta2 does not apply to momentum; it applies only to adam, " +
			"adamw, rmspro": {Optimiser: Optimiser{Kind: "momentum", Beta2: .9}},
		"optimiser: epsilon does not apply to gd; it applies only to adagrad, " +
			"adam, adamw": {Optimiser: Optimiser{Kind: "gd", Epsilon: 1e-6}},
		"optimiser: decay is NaN; expected": {Optimiser: Optimiser{Decay: math.NaN()}},
		`schedule is "steps"; expected`:     {Schedule: Schedule{Kind: "steps"}},
		"schedule: every is 0; expected " +
			"at least 1": {Schedule: Schedule{Kind: "step", Factor: .5}},
		"schedule: factor is 2; expected": {Schedule: Schedule{Kind: "step", Every: 1, Factor: 2}},
		"schedule: warmup is -1":          {Schedule: Schedule{Warmup: -1}},
		"schedule: every and factor apply only to " +
			"kind step": {Schedule: Schedule{Kind: "cosine", Every: 1}},
		"clip is -1; expected a finite norm of at least 0":  {Clip: -1},
		"clip is NaN; expected a finite norm of at least 0": {Clip: math.NaN()},
		"the learning rate is +Inf; expected a " +
			"finite number": {Rate: math.Inf(1)},
		"the number of epochs is -1; expected " +
			"at least 0": {Epochs: -1},
	} {
		if err := cfg.Validate(); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("error %v, want %q", err, want)
		}
	}
}
