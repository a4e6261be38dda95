package nn

import (
	"cmp"
	"fmt"
	"slices"

	"choir.example/internal/config/setting"
)

// travelOptimisers lists the optimisers for which TrainConfig.Travel can compute how far training
// moves a parameter.
var travelOptimisers = []string{"", "sgd", "gd", "momentum", "nesterov"}

// Travel returns how far training with cfg would move a parameter whose gradient is always 1. This
// distance is the sum of the learning rates of all steps, amplified by momentum. Weight decay and
// clipping are ignored.
//
// `steps` is the total number of training steps in all epochs. `pull` is the coefficient of a
// proximal term, as in FedProx. Each step's gradient is reduced by `pull` times the distance
// travelled so far.
//
// The result divided by cfg.Rate is ‖a‖₁ from Wang et al. 2020 (FedNova, §4.1 and Table 1),
// extended to learning rate schedules. Travel returns an error for adaptive optimisers, because
// they scale each parameter differently.
func (cfg *TrainConfig) Travel(steps int, pull float64) (float64, error) {
	o := cfg.Optimiser
	if !slices.Contains(travelOptimisers, o.Kind) {
		return 0, setting.At("optimiser.kind",
			fmt.Errorf("optimiser %s adapts its step size to the gradients, which this strategy does not "+
				"support; use sgd, gd, momentum or nesterov", o.Kind))
	}
	keep := 0.
	if o.Kind == "momentum" || o.Kind == "nesterov" {
		keep = cmp.Or(o.Momentum, .9)
	}
	perEpoch := max(steps/max(cfg.Epochs, 1), 1)
	if cfg.Steps > 0 {
		perEpoch = 1
	}
	distance, velocity := 0., 0.
	for step := range steps {
		gradient := 1 - pull*distance
		velocity = keep*velocity + gradient
		move := velocity
		if o.Kind == "nesterov" {
			move = gradient + keep*velocity
		}
		distance += cfg.Rate * cfg.Schedule.at(step, steps, perEpoch) * move
	}
	return distance, nil
}
