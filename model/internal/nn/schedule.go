package nn

import (
	"fmt"
	"math"

	"choir.example/internal/config/setting"
)

// Schedule says how the learning rate changes during training. The zero value keeps it constant.
type Schedule struct {
	Kind string `json:"kind,omitempty" yaml:"kind"` // constant, step or cosine; usually constant
	// for step: number of epochs between changes
	Every int `json:"every,omitempty" yaml:"every"`
	// for step: factor of each change, in (0, 1]
	Factor float64 `json:"factor,omitempty" yaml:"factor"`
	// number of optimiser steps over which the rate rises evenly at the start, with any kind
	Warmup int `json:"warmup,omitempty" yaml:"warmup"`
}

// Validate returns an error that names the first setting out of range.
func (s Schedule) Validate() error {
	switch {
	case s.Kind != "" && s.Kind != "constant" && s.Kind != "step" && s.Kind != "cosine":
		return setting.At("schedule.kind",
			fmt.Errorf("schedule %.40q, want constant, step or cosine", s.Kind))
	case s.Warmup < 0:
		return setting.Errorf("schedule.warmup", " %d, want at least 0", s.Warmup)
	case s.Kind == "step" && s.Every < 1:
		return setting.Errorf("schedule.every", " %d, want at least 1", s.Every)
	case s.Kind == "step" && !(s.Factor > 0 && s.Factor <= 1):
		return setting.Errorf("schedule.factor", " %v, want above 0 and at most 1", s.Factor)
	case s.Kind != "step" && (s.Every != 0 || s.Factor != 0):
		return setting.Errorf("schedule", ": every and factor are only for kind step")
	}
	return nil
}

// at is the factor of the rate in a step, counted from 0. all is the number of steps, perEpoch that
// in an epoch.
func (s Schedule) at(step, all, perEpoch int) float64 {
	factor := 1.0
	switch s.Kind {
	case "step":
		factor = math.Pow(s.Factor, float64(step/perEpoch/s.Every))
	case "cosine": // to nearly 0 at the end (Loshchilov and Hutter 2017, §3, without restarts)
		done := float64(max(step-s.Warmup, 0)) / float64(max(all-s.Warmup, 1))
		factor = (1 + math.Cos(math.Pi*done)) / 2
	}
	if step < s.Warmup {
		factor *= float64(step+1) / float64(s.Warmup)
	}
	return factor
}
