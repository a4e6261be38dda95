package mechanism

import (
	"cmp"
	"fmt"

	"choir.example/internal/config/setting"
	"choir.example/internal/job/capability"
)

// ClipSteps is the clip norm under central noise, in steps of the integer grid. Updates, counts and
// statistics all use it, so every sum gets the same noise.
const ClipSteps = 1 << 20

// Central reports whether the coordinators add the noise, to hide each device's whole contribution
// to a sum. This is DP-FedAvg (McMahan et al. 2018, "Learning Differentially Private Recurrent
// Language Models"), with discrete noise and without amplification by sampling.
func Central(p Privacy) bool { return p.Protect == Node }

// DPSGD reports whether nodes clip each row's or user's gradient, and add the noise themselves.
func DPSGD(p Privacy) bool { return p.Protect == Example }

// Local training may use exact metrics, because only the clipped result leaves a device.
var centralKind = Kind{Noise: "central-gaussian", Start: WarmStartCaveat,
	Guarantee: func(p Privacy) string {
		return guarantee(p) + " (the coordinators see each update and are trusted to add the noise)"
	},
	Part: capability.Part{Role: capability.Protection, Key: "privacy", Name: "protect: node",
		Needs:   capability.Native | capability.Rounds,
		Offers:  capability.OwnSteps | capability.Epochs | capability.ExactMetrics,
		Instead: "use privacy: {updates: plain}"}}

func checkCentral(p Privacy) error {
	switch {
	case MasksOf(p).On:
		return NotCentral("privacy.updates", "the coordinators check the norm of each update")
	case p.Window != 0:
		return NotCentral("window", "a device has one budget for all its rows")
	case p.User != "":
		return NotCentral("privacy.user", "all rows of a device are protected together")
	case p.SampleRate != 0 || p.Steps != 0 || p.StatisticsNoise != 0 || p.CountNoise != 0 ||
		p.Clipping != "" || p.Noise != "":
		return setting.Errorf("privacy", ": sample_rate, steps, statistics_noise, clipping and noise "+
			"apply only to protect: example; remove them")
	}
	return cmp.Or(checkGaussian(p),
		setting.CheckRange("privacy.contributions", float64(p.Contributions), 1, 1e4))
}

// NotCentral returns the error for a setting that central noise does not support.
func NotCentral(key, why string) error {
	return setting.At(key,
		fmt.Errorf("%s cannot be combined with protect: node, because %s; remove it", key, why))
}
