package nn

import (
	"math"
	"testing"
)

// The expected distances were calculated by hand for two steps at a learning rate of 0.1 and one at
// 0.05.
//
// Plain SGD moves by 0.1 + 0.1 + 0.05 = 0.25. With a proximal term of 2 times the distance, it
// moves by 0.1, then by 0.1·(1 − 0.2) = 0.08, then by 0.05·(1 − 0.36) = 0.032, for a total of
// 0.212. With momentum 0.5, the velocities are 1, 1.5 and 1.75, so it moves by 0.1 + 0.15 + 0.0875
// = 0.3375. Nesterov's method uses 1 + 0.5·velocity, which is 1.5, 1.75 and 1.875, so it moves by
// 0.15 + 0.175 + 0.09375 = 0.41875.
func TestTravelByHand(t *testing.T) {
	for _, c := range []struct {
		kind string
		pull float64
		want float64
	}{{"", 0, .25}, {"gd", 0, .25}, {"sgd", 2, .212}, {"momentum", 0, .3375},
		{"nesterov", 0, .41875}} {
		cfg := TrainConfig{Epochs: 3, Rate: .1, Optimiser: Optimiser{Kind: c.kind},
			Schedule: Schedule{Kind: "step", Every: 2, Factor: .5}}
		if c.kind == "momentum" || c.kind == "nesterov" {
			cfg.Optimiser.Momentum = .5
		}
		if got, err := cfg.Travel(3, c.pull); err != nil || math.Abs(got-c.want) > 1e-12 {
			t.Errorf("%s, pulled by %v: %v, %v, want %v", c.kind, c.pull, got, err, c.want)
		}
	}
	for _, kind := range []string{"adam", "adamw", "adagrad", "rmsprop"} {
		if _, err := (&TrainConfig{Optimiser: Optimiser{Kind: kind}}).Travel(1, 0); err == nil {
			t.Errorf("%s: no error", kind)
		}
	}
}

// These are the formulas of Wang et al. 2020, Table 1: ‖a‖₁ = (τ − ρ(1−ρ^τ)/(1−ρ))/(1−ρ) with
// momentum ρ, and (1 − (1−α)^τ)/α with α = ημ.
func TestTravelMatchesThePaper(t *testing.T) {
	const rho, eta, mu = .9, .01, 5.
	for _, steps := range []int{1, 2, 10, 940} {
		tau := float64(steps)
		momentum := (tau - rho*(1-math.Pow(rho, tau))/(1-rho)) / (1 - rho)
		prox := (1 - math.Pow(1-eta*mu, tau)) / (eta * mu)
		for _, c := range []struct {
			o          Optimiser
			pull, want float64
		}{{Optimiser{Kind: "momentum"}, 0, momentum}, {Optimiser{}, mu, prox}, {Optimiser{}, 0, tau}} {
			cfg := TrainConfig{Epochs: 1, Rate: eta, Optimiser: c.o}
			if got, err := cfg.Travel(steps, c.pull); err != nil || math.Abs(got/eta-c.want) > 1e-9*c.want {
				t.Errorf("%+v after %d steps: %v, %v, want %v", c.o, steps, got/eta, err, c.want)
			}
		}
	}
}

// Travel must equal the distance that real training moves when the gradient is 1 everywhere, plus a
// proximal term that pulls towards the starting point.
func TestTravelIsWhatTrainingDoes(t *testing.T) {
	n, err := Spec{Input: []int{1}, Layers: []LayerSpec{{Name: "only", Kind: "dense", Units: 1}},
		Loss: "squared"}.Compile()
	if err != nil {
		t.Fatal(err)
	}
	x, y := make([]float32, 7), make([]float32, 7)
	for _, kind := range []string{"gd", "momentum", "nesterov"} {
		for _, pull := range []float64{0, 1.5} {
			cfg := TrainConfig{Epochs: 4, Rate: .05, Optimiser: Optimiser{Kind: kind},
				Schedule: Schedule{Kind: "cosine", Warmup: 3}}
			params := make([]float32, 2)
			cfg.Adjust = func(_ int, params, grad []float32) {
				for i := range grad {
					grad[i] = 1 + float32(pull)*params[i]
				}
			}
			trainer, err := NewTrainer(n, 2)
			if err != nil {
				t.Fatal(err)
			}
			done, err := trainer.Train(t.Context(), params, x, y, cfg)
			if err != nil {
				t.Fatal(err)
			}
			if got, err := cfg.Travel(done.Steps, pull); err != nil ||
				math.Abs(got+float64(params[0])) > 1e-6 {
				t.Errorf("%s, pulled by %v: %v, %v, training moved by %v", kind, pull, got, err, -params[0])
			}
		}
	}
}
