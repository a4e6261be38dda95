package job

import (
	"choir.example/internal/config/setting"
	"choir.example/internal/eval/stopping"
)

// StopEarly configures early stopping, which ends training when the model no longer improves.
type StopEarly struct {
	// training ends after this many rounds without improvement; 0 means never
	Patience uint32 `json:"patience,omitempty" yaml:"patience"`
	// smallest relative gain that counts as an improvement, such as 0.001. A positive value also
	// allows for noise when rounds are compared. With 0, any gain counts, and patience is measured
	// from the best round
	MinGain float64 `json:"min_gain,omitempty" yaml:"min_gain"`
}

// defaultMinGain is the default of min_gain for a job that trains until it stops improving.
const defaultMinGain = 0.001

// StopEarlyOf converts a stopping rule to the equivalent stop_early settings.
func StopEarlyOf(r stopping.Rule) StopEarly {
	return StopEarly{Patience: r.Patience, MinGain: fromMillionths(r.MinGain)}
}

// Rule validates the stop_early settings and converts them to a stopping rule.
func (s StopEarly) Rule() (stopping.Rule, error) {
	gain, err := gainInMillionths(s.MinGain)
	if err == nil && gain > 0 && s.Patience == 0 {
		err = setting.Errorf("stop_early.min_gain", " needs stop_early.patience")
	}
	return stopping.Rule{Patience: s.Patience, MinGain: gain}, err
}

func gainInMillionths(share float64) (uint32, error) {
	if share != 0 && !(share >= 1e-6 && share <= 1) {
		return 0, setting.Errorf("stop_early.min_gain",
			" is %v; expected a fraction from 1e-06 to 1, or 0",
			share)
	}
	return uint32(share*1e6 + .5), nil
}
