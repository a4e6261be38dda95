package protect

import (
	"fmt"
	"math"

	"choir.example/fedavg"
	"choir.example/internal/job/mechanism"
	"choir.example/privacy/dp"
)

// sharedEpochs is how often a job with shared noise samples each unit on average, unless it names
// its sample_rate. A job with own noise does the same in its 20 rounds of 20 steps at .05.
const sharedEpochs = 20

// distributedNoise returns the noise of a job with shared noise, and the clip norm in steps of its
// grid. The noise leaves whole steps in the sum. Limiting a coordinate moves no two sums apart.
func distributedNoise(
	p fedavg.Privacy, parameters int, source *dp.Source,
) (func([]float32), float64) {
	g, err := mechanism.SharedGrid(p, parameters)
	if err != nil {
		panic(err) // Algorithm.Check has refused such settings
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

// sharedCaveat gives both epsilons of a job with shared noise.
func sharedCaveat(job string, p fedavg.Privacy) string {
	_, _, budget := dp.Charges(p)
	return fmt.Sprintf("note: job %s has %s, and epsilon %.2f otherwise. The officer's cap counts "+
		"the higher one, and so does each node without policy.noise: shared", job,
		mechanism.Of(p).Guarantee(p), math.Ceil(budget.Epsilon(p.Delta)*100)/100)
}
