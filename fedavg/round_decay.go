package fedavg

import (
	"math"

	"choir.example/internal/job/family"
)

// minDecay is the smallest fraction of the learning rate that decay leaves. SCAFFOLD divides by the
// rate in float32, which would otherwise overflow in a long run.
const minDecay = 1e-12

// rateIn returns the local learning rate of a training round. Round 0 stands for work outside the
// rounds, such as personal fine-tuning, which uses the full rate.
func (a *Algorithm) rateIn(round uint64) float64 {
	if a.roundDecay == 0 || round == 0 {
		return a.Local.Rate
	}
	began := a.Began
	if began == 0 && a.Recount > 0 && a.Ends > a.Recount { // a later run without a plan
		began = a.Ends - a.Recount
	}
	earlier := family.RoundInRun(round, began) - 1
	// For an integer exponent, Pow only multiplies, so coordinators agree on the result.
	return a.Local.Rate * max(math.Pow(a.roundDecay, float64(earlier)), minDecay)
}
