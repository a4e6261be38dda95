package protect

import (
	"fmt"
	"math"

	"choir.example/fedavg"
	"choir.example/internal/job/mechanism"
	"choir.example/privacy/dp"
)

// sharedEpochs is the average number of times that a job with shared noise samples each row or
// user, by default. It determines the job's default sample_rate. The value matches the defaults of
// a job in which each node adds the full noise: 20 rounds × 20 steps × a sample rate of 0.05.
const sharedEpochs = 20

// distributedNoise is used when the nodes of a masked job divide the noise among themselves. It
// returns a function that adds this node's share of the noise to a sum of gradients. It also
// returns the clip norm in steps of the quantisation grid.
//
// The function converts the sum to integer numbers of grid steps, and clamps each coordinate.
// Clamping never increases one row's effect on the sum, so it does not weaken the privacy
// guarantee.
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
