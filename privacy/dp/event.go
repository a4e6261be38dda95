package dp

import (
	"fmt"
	"math"
)

// An Event is a run of equal steps. Each step samples units and adds Gaussian noise to their sum.
type Event struct {
	Multiplier float64 // deviation of the noise divided by the L2 sensitivity
	Rate       float64 // probability that a step samples a unit; 1 means no sampling
	Steps      int
}

// maxMultiplier keeps squares finite. More noise is accounted as this much.
const maxMultiplier = 1e9

func (e Event) check() error {
	switch {
	case !(e.Multiplier > 0) || math.IsInf(e.Multiplier, 1):
		return fmt.Errorf("noise multiplier is %v; want a finite number above 0", e.Multiplier)
	case !(e.Rate > 0 && e.Rate <= 1):
		return fmt.Errorf("sample rate is %v; want above 0 and at most 1", e.Rate)
	case e.Steps < 1:
		return fmt.Errorf("steps is %d; want at least 1", e.Steps)
	}
	return nil
}

func checkDelta(delta float64) error {
	if !(delta > 0 && delta < 1) {
		return fmt.Errorf("delta is %v; want above 0 and below 1", delta)
	}
	return nil
}
