package partition

import (
	"math"
	"math/rand/v2"
	"slices"
)

// equalDirichlet gives all nodes the same number of examples, to within one. Each node draws its
// label proportions from Dir(alpha·p), where p holds the labels' frequencies in the whole data set
// (Hsu et al. 2019, "Measuring the Effects of Non-Identical Data Distribution for Federated Visual
// Classification", §3).
//
// Nodes draw their examples one node after another, without replacement. When a label runs out, a
// node's proportions are renormalised over the remaining labels.
type equalDirichlet struct{ alpha float64 }

// Divide implements Partitioner.
func (d equalDirichlet) Divide(x Examples, nodes int, rng *rand.Rand) ([][]int32, error) {
	if err := checkLabelSkew(x, d.alpha); err != nil {
		return nil, err
	}
	all := byLabel(x, rng)
	left, logs := slices.Clone(all), make([]float64, x.Classes)
	parts := splitEvenly(make([]int32, len(x.Labels)), nodes)
	for _, part := range parts {
		for label := range logs {
			logs[label] = math.Inf(-1)
			if len(left[label]) > 0 {
				frequency := float64(len(all[label])) / float64(len(x.Labels))
				logs[label] = sampleLogGamma(d.alpha*frequency, rng)
			}
		}
		var sums []float64
		for i := range part {
			if sums == nil {
				sums = cumulativeWeights(logs)
			}
			// The target is above 0, so the search never finds a label whose weight is 0.
			label, _ := slices.BinarySearch(sums, (1-rng.Float64())*sums[len(sums)-1])
			part[i], left[label] = left[label][0], left[label][1:]
			if len(left[label]) == 0 {
				logs[label], sums = math.Inf(-1), nil
			}
		}
	}
	return parts, nil
}

// cumulativeWeights returns the running sums of the weights with the given logarithms. It scales
// the largest weight to 1, so that they cannot all underflow.
func cumulativeWeights(logs []float64) []float64 {
	sums, top, sum := make([]float64, len(logs)), slices.Max(logs), 0.0
	for i, l := range logs {
		sum += math.Exp(l - top)
		sums[i] = sum
	}
	return sums
}
