package partition

import (
	"math"
	"math/rand/v2"

	"choir.example/internal/config/setting"
)

// quantityDirichlet gives each node a random sample of the examples. The sample sizes follow a
// Dirichlet distribution with concentration Alpha (Li et al. 2022, §4.3, q ~ Dir). Nodes differ
// only in their number of examples. The sizes are redrawn until every node has the minimum number
// (the Least field).
type quantityDirichlet struct {
	Alpha float64 // concentration, above 0
	// Least is the minimum number of examples per node. 0 means 10, or a quarter of the mean number
	// per node if that is smaller.
	Least int
}

// Divide implements Partitioner.
func (q quantityDirichlet) Divide(x Examples, nodes int, rng *rand.Rand) ([][]int32, error) {
	if !validConcentration(q.Alpha) {
		return nil, setting.Errorf("alpha", " is %v; expected 0.001 to 1000000", q.Alpha)
	}
	order := shuffled(len(x.Labels), rng)
	draw := func(nodes int) [][]int32 {
		return splitBySizes(order,
			apportion(sampleDirichlet(q.Alpha, nodes, rng), len(order)))
	}
	return drawWithMinSize(draw, len(order), nodes, q.Least, "increase alpha")
}

// quantityLogNormal first gives each node a minimum number of random examples (the field Least). It
// distributes the rest in proportion to exp(Sigma·z), where z is drawn for each node from the
// standard normal distribution.
type quantityLogNormal struct {
	// Sigma controls how much the nodes' numbers of examples differ. 0 gives all nodes the same
	// number.
	Sigma float64
	// Least is the minimum number of examples per node. 0 means 10, or a quarter of the mean number
	// per node if that is smaller.
	Least int
}

// Divide implements Partitioner.
func (q quantityLogNormal) Divide(x Examples, nodes int, rng *rand.Rand) ([][]int32, error) {
	if !(q.Sigma >= 0 && q.Sigma <= 10) {
		return nil, setting.Errorf("sigma", " is %v; expected a value above 0 and at most 10", q.Sigma)
	}
	shares := make([]float64, nodes)
	for i := range shares {
		shares[i] = math.Exp(q.Sigma * rng.NormFloat64())
	}
	return splitWithMinSize(q.Least, shares, shuffled(len(x.Labels), rng))
}

// quantityPowerLaw first gives each node a minimum number of random examples (the field Least). It
// distributes the rest in proportion to r^-Exponent (Zipf's law), where r is the node's rank in a
// random order, starting at 1.
type quantityPowerLaw struct {
	// Exponent controls how much the nodes' numbers of examples differ. 0 gives all nodes the same
	// number.
	Exponent float64
	// Least is the minimum number of examples per node. 0 means 10, or a quarter of the mean number
	// per node if that is smaller.
	Least int
}

// Divide implements Partitioner.
func (q quantityPowerLaw) Divide(x Examples, nodes int, rng *rand.Rand) ([][]int32, error) {
	if !(q.Exponent >= 0 && q.Exponent <= 10) {
		return nil, setting.Errorf("exponent", " is %v; expected a value above 0 and at most 10",
			q.Exponent)
	}
	shares := make([]float64, nodes)
	for i, place := range rng.Perm(nodes) {
		shares[i] = math.Pow(float64(place+1), -q.Exponent)
	}
	return splitWithMinSize(q.Least, shares, shuffled(len(x.Labels), rng))
}

// splitWithMinSize gives every node minSize examples from list, and divides the rest in proportion
// to shares.
func splitWithMinSize(minSize int, shares []float64, list []int32) ([][]int32, error) {
	nodes := len(shares)
	minSize = defaultMinSize(minSize, len(list), nodes)
	if maxN := len(list) / nodes; minSize < 1 || minSize > maxN {
		return nil, setting.Errorf("least", " is %d; expected 1 to %d, the mean number of examples "+
			"per node",
			minSize, maxN)
	}
	sizes := apportion(shares, len(list)-nodes*minSize)
	for i := range sizes {
		sizes[i] += minSize
	}
	return splitBySizes(list, sizes), nil
}

// splitBySizes cuts a list into parts of these sizes.
func splitBySizes(list []int32, sizes []int) [][]int32 {
	parts, at := make([][]int32, len(sizes)), 0
	for i, n := range sizes {
		parts[i] = list[at : at+n : at+n]
		at += n
	}
	return parts
}
