package partition

import (
	"math"
	"math/rand/v2"

	"choir.example/internal/config/setting"
)

// noise partitions examples like IID, but node i of n (counting from 1) adds Gaussian noise with
// variance Variance·i/n to its features (Li et al. 2022, §4.2, noise-based feature skew). Nodes
// therefore differ only in their feature distributions. An example gets the same noise in every
// round, whereas the paper draws new noise for each use.
type noise struct {
	IID
	Variance float64 // noise variance on the last node, in squared feature units
}

// Divide implements Partitioner.
func (n noise) Divide(x Examples, nodes int, rng *rand.Rand) ([][]int32, error) {
	if !(n.Variance >= 0 && n.Variance <= 1e6) {
		return nil, setting.Errorf("variance", " is %v; expected a value above 0 and at most 1000000",
			n.Variance)
	}
	return n.IID.Divide(x, nodes, rng)
}

// Distort implements Distorter.
func (n noise) Distort(node, nodes int, values []float32, rng *rand.Rand) {
	deviation := math.Sqrt(n.Variance * float64(node+1) / float64(nodes))
	for i := range values {
		values[i] += float32(deviation * rng.NormFloat64())
	}
}
