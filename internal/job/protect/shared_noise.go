package protect

import (
	"fmt"
	"math"

	"choir.example/fedavg"
	"choir.example/internal/job/mechanism"
	"choir.example/privacy/dp"
)

// sharedEpochs is the average number of times that a job with shared noise samples each privacy
// unit, unless the job sets sample_rate. It matches the defaults for unshared noise: 20 rounds of
// 20 steps at a rate of 0.05.
const sharedEpochs = 20

// distributedNoise returns a function that adds a node's share of the noise, and the clip norm in
// grid steps. The function leaves the sum as integer multiples of the grid step. Clamping a
// coordinate never increases the distance between two sums, so it does not raise the sensitivity.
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
