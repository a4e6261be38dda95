package dp

import (
	"fmt"
	"math"
)

// An Event is a sequence of identical steps of the subsampled Gaussian mechanism. Each step samples
// units (rows or users) and adds Gaussian noise to their sum.
type Event struct {
	Multiplier float64 // standard deviation of the noise divided by the L2 sensitivity
	Rate       float64 // probability that a step samples a unit; 1 means no sampling
	Steps      int
}

// maxMultiplier is the largest noise multiplier used in privacy accounting. Larger multipliers are
// reduced to this value, so that their square cannot overflow.
const maxMultiplier = 1e9

func (e Event) check() error {
	switch {
	case !(e.Multiplier > 0) || math.IsInf(e.Multiplier, 1):
		return fmt.Errorf("noise multiplier is %v; expected a finite number greater than 0", e.Multiplier)
	case !(e.Rate > 0 && e.Rate <= 1):
		return fmt.Errorf("sample rate is %v; expected a number greater than 0 and at most 1", e.Rate)
	case e.Steps < 1:
		return fmt.Errorf("the number of steps is %d; expected at least 1", e.Steps)
	}
	return nil
}

func checkDelta(delta float64) error {
	if !(delta > 0 && delta < 1) {
		return fmt.Errorf("delta is %v; expected a number greater than 0 and less than 1", delta)
	}
	return nil
}
