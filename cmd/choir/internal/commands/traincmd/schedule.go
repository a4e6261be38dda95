package traincmd

import (
	"fmt"

	"choir.example/internal/usererr"
	"choir.example/model"
)

// scheduleFlags holds the flags that set the learning rate schedule.
type scheduleFlags struct {
	Schedule   string  `help:"Learning rate schedule: ${enum}." enum:"constant,step,cosine" default:"constant" group:"Learning rate schedule:"`
	StepEpochs int     `help:"With --schedule step: number of epochs between reductions of the learning rate." placeholder:"N" group:"Learning rate schedule:"`
	StepFactor float64 `help:"With --schedule step: factor by which the rate is multiplied, more than 0 and less than 1." placeholder:"FACTOR" group:"Learning rate schedule:"`
	Warmup     int     `help:"Number of initial steps over which the learning rate rises linearly, with any schedule. Default: no warm-up." placeholder:"STEPS" group:"Learning rate schedule:"`
}

// schedule returns the learning rate schedule that the flags describe.
func (f scheduleFlags) schedule() model.Schedule {
	return model.Schedule{Kind: f.Schedule, Every: f.StepEpochs, Factor: f.StepFactor,
		Warmup: f.Warmup}
}

// check returns a usage error if the schedule flags are invalid or inconsistent.
func (f scheduleFlags) check() error {
	const hint, example = "add --schedule step, or remove the flag",
		"for example, --step-epochs 5 --step-factor 0.5"
	switch {
	case f.Schedule != "step" && f.StepEpochs != 0:
		return usererr.Usage(
			fmt.Sprintf("--step-epochs requires --schedule step, not %s", f.Schedule), hint)
	case f.Schedule != "step" && f.StepFactor != 0:
		return usererr.Usage(
			fmt.Sprintf("--step-factor requires --schedule step, not %s", f.Schedule), hint)
	case f.Schedule == "step" && (f.StepEpochs < 1 || f.StepEpochs > maxEpochs):
		return usererr.Usage(fmt.Sprintf("--step-epochs is %d; expected 1 to %d with --schedule step",
			f.StepEpochs, maxEpochs), example)
	case f.Schedule == "step" && !(f.StepFactor > 0 && f.StepFactor < 1):
		return usererr.Usage(fmt.Sprintf("--step-factor is %v; expected more than 0 and less than 1 "+
			"with --schedule step", f.StepFactor), example)
	case f.Warmup < 0:
		return usererr.Usage(fmt.Sprintf("--warmup is %d steps; expected at least 0", f.Warmup), "")
	}
	return nil
}
