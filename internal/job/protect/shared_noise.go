package protect

import (
	"fmt"
	"math"

	"choir.example/fedavg"
	"choir.example/internal/job/mechanism"
	"choir.example/privacy/dp"
)

// sharedEpochs determines the default sample_rate of a job with shared noise. At that rate, the job
// samples each row or user sharedEpochs times on average. A job without shared noise samples
// equally often by default: 20 rounds × 20 steps × a sample rate of 0.05.
const sharedEpochs = 20

// distributedNoise supports masked jobs in which each node adds only a share of the noise. It
// returns a function that adds this node's share to a sum of gradients. It also returns the clip
// norm, measured in steps of the quantisation grid.
//
// The returned function first rounds each coordinate of the sum to a whole number of steps, and
// clamps it. Clamping never increases one row's effect on the sum, so it does not weaken the
// privacy guarantee.
func distributedNoise(
	p fedavg.Privacy, parameters int, source *dp.Source,
) (func([]float32), float64) {
	g, err := mechanism.SharedGrid(p, parameters)
	if err != nil {
		panic(err) // unreachable: Algorithm.Check rejects such settings
	}
	step, maxN := p.Clip/float64(g.Clip), float64(g.Sum)
	return func(sum []float32) {
		noise := make([]int64, len(sum))
		source.AddGaussian(noise, g.Deviation)
		for i, v := range sum {
			steps := min(max(math.RoundToEven(float64(v)/step), -maxN), maxN)
			sum[i] = float32(int64(steps) + min(max(noise[i], -g.Noise), g.Noise))
		}
	}, float64(g.Clip)
}

// sharedCaveat returns a note that states the two epsilons of a job with shared noise. The lower
// one holds if each sum includes enough honest nodes, and the higher one holds otherwise.
func sharedCaveat(job string, p fedavg.Privacy) string {
	_, _, budget := dp.Charges(p)
	return fmt.Sprintf("note: job %s has %s, and epsilon %.2f otherwise. The higher epsilon counts "+
		"against the privacy officer's cap. It also counts against each node's budget, unless the node "+
		"sets policy.noise: shared", job,
		mechanism.Of(p).Guarantee(p), math.Ceil(budget.Epsilon(p.Delta)*100)/100)
}
