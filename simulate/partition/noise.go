package partition

import (
	"math"
	"math/rand/v2"

	"choir.example/internal/config/setting"
)

// Noise deals examples as IID does, but node i of n, counted from 1, sees them with Gaussian noise
// of variance Variance·i/n (Li et al. 2022, §4.2, noise-based feature skew). Nodes then differ only
// in what their examples look like. An example has the same noise in every round; in the paper it
// is drawn anew for each use.
type Noise struct {
	IID
	Variance float64 // of the last node, in squared units of a value
}

// Divide implements Partitioner.
func (n Noise) Divide(x Examples, nodes int, rng *rand.Rand) ([][]int32, error) {
	if !(n.Variance >= 0 && n.Variance <= 1e6) {
		return nil, setting.Errorf("variance", " is %v, want above 0 and at most 1000000", n.Variance)
	}
	return n.IID.Divide(x, nodes, rng)
}

// Distort implements Distorter.
func (n Noise) Distort(node, nodes int, values []float32, rng *rand.Rand) {
	deviation := math.Sqrt(n.Variance * float64(node+1) / float64(nodes))
	for i := range values {
		values[i] += float32(deviation * rng.NormFloat64())
	}
}
