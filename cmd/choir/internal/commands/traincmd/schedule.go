package traincmd

import (
	"fmt"

	"choir.example/internal/usererr"
	"choir.example/model"
)

// scheduleFlags say how the learning rate changes.
type scheduleFlags struct {
	Schedule   string  `help:"How the learning rate changes: ${enum}." enum:"constant,step,cosine" default:"constant"`
	StepEpochs int     `help:"With --schedule step: epochs between two changes." placeholder:"N"`
	StepFactor float64 `help:"With --schedule step: factor for each change, more than 0 and less than 1." placeholder:"FACTOR"`
	Warmup     int     `help:"Steps in which the rate first rises evenly, with any schedule. Default: none." placeholder:"STEPS"`
}

// schedule returns the schedule in the flags.
func (f scheduleFlags) schedule() model.Schedule {
	return model.Schedule{Kind: f.Schedule, Every: f.StepEpochs, Factor: f.StepFactor,
		Warmup: f.Warmup}
}

// check refuses wrong usage.
func (f scheduleFlags) check() error {
	const hint, example = "add --schedule step, or leave the flag out",
		"such as --step-epochs 5 --step-factor 0.5"
	switch {
	case f.Schedule != "step" && f.StepEpochs != 0:
		return usererr.Usage(
			fmt.Sprintf("--step-epochs needs --schedule step, not %s", f.Schedule), hint)
	case f.Schedule != "step" && f.StepFactor != 0:
		return usererr.Usage(
			fmt.Sprintf("--step-factor needs --schedule step, not %s", f.Schedule), hint)
	case f.Schedule == "step" && (f.StepEpochs < 1 || f.StepEpochs > maxEpochs):
		return usererr.Usage(fmt.Sprintf("--step-epochs is %d, want 1 to %d with --schedule step",
			f.StepEpochs, maxEpochs), example)
	case f.Schedule == "step" && !(f.StepFactor > 0 && f.StepFactor < 1):
		return usererr.Usage(fmt.Sprintf("--step-factor is %v, want more than 0 and less than 1 with "+
			"--schedule step", f.StepFactor), example)
	case f.Warmup < 0:
		return usererr.Usage(fmt.Sprintf("--warmup is %d steps, want at least 0", f.Warmup), "")
	}
	return nil
}
