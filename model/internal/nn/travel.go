package nn

import (
	"cmp"
	"fmt"
	"slices"

	"choir.example/internal/config/setting"
)

// travelOptimisers lists the optimisers that Travel supports.
var travelOptimisers = []string{"", "sgd", "gd", "momentum", "nesterov"}

// Travel is how far a training with cfg moves a parameter whose gradient is always 1: the sum of
// the learning rates of all steps, increased by momentum. With pull above 0 each step is reduced by
// pull times the distance so far, as by FedProx's term. Divided by cfg.Rate it is ‖a‖₁ of Wang et
// al. 2020 (FedNova, §4.1 and Table 1), extended to schedules. Weight decay and clipping are
// ignored. steps is Training.Steps after cfg.Epochs epochs. Optimisers that scale each parameter
// differently have no such number; the error names those that do.
func (cfg *TrainConfig) Travel(steps int, pull float64) (float64, error) {
	o := cfg.Optimiser
	if !slices.Contains(travelOptimisers, o.Kind) {
		return 0, setting.At("optimiser.kind",
			fmt.Errorf("optimiser %s takes steps whose length depends on the gradients, want one of sgd, gd, momentum, nesterov", o.Kind))
	}
	keep := 0.
	if o.Kind == "momentum" || o.Kind == "nesterov" {
		keep = cmp.Or(o.Momentum, .9)
	}
	perEpoch := max(steps/max(cfg.Epochs, 1), 1)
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
