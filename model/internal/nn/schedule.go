package nn

import (
	"fmt"
	"math"

	"choir.example/internal/config/setting"
)

// Schedule configures how the learning rate changes during training. The zero value keeps the rate
// constant.
type Schedule struct {
	Kind string `json:"kind,omitempty" yaml:"kind"` // One of constant (default), step or cosine.
	// For kind step: the number of epochs (with local.steps, of steps) between changes of the
	// learning rate.
	Every int `json:"every,omitempty" yaml:"every"`
	// For kind step: the factor in (0, 1] by which the learning rate is multiplied at each change.
	Factor float64 `json:"factor,omitempty" yaml:"factor"`
	// The number of initial optimiser steps over which the rate rises linearly. It applies to all
	// kinds.
	Warmup int `json:"warmup,omitempty" yaml:"warmup"`
}

// Validate returns an error that names the first invalid setting.
func (s Schedule) Validate() error {
	switch {
	case s.Kind != "" && s.Kind != "constant" && s.Kind != "step" && s.Kind != "cosine":
		return setting.At("schedule.kind",
			fmt.Errorf("schedule is %.40q; expected constant, step or cosine", s.Kind))
	case s.Warmup < 0:
		return setting.Errorf("schedule.warmup", " is %d; expected at least 0", s.Warmup)
	case s.Kind == "step" && s.Every < 1:
		return setting.Errorf("schedule.every", " is %d; expected at least 1", s.Every)
	case s.Kind == "step" && !(s.Factor > 0 && s.Factor <= 1):
		return setting.Errorf("schedule.factor", " is %v; expected a value above 0 and at most 1",
			s.Factor)
	case s.Kind != "step" && (s.Every != 0 || s.Factor != 0):
		return setting.Errorf("schedule", ": every and factor apply only to kind step")
	}
	return nil
}

// at returns the factor for the learning rate at the given step, counted from 0. The other
// arguments are the total number of steps and the number of steps per epoch.
func (s Schedule) at(step, all, perEpoch int) float64 {
	factor := 1.0
	switch s.Kind {
	case "step":
		factor = math.Pow(s.Factor, float64(step/perEpoch/s.Every))
	case "cosine": // Decay to nearly 0 at the end (Loshchilov and Hutter 2017, §3, without restarts).
		done := float64(max(step-s.Warmup, 0)) / float64(max(all-s.Warmup, 1))
		factor = (1 + math.Cos(math.Pi*done)) / 2
	}
	if step < s.Warmup {
		factor *= float64(step+1) / float64(s.Warmup)
	}
	return factor
}
