package partition

import (
	"fmt"
	"math"
	"math/rand/v2"

	"choir.example/internal/config/setting"
)

// dirichlet distributes the examples of each label among the nodes in proportions drawn from
// Dir(Alpha). With a smaller Alpha, each node is dominated by fewer labels. Once a node has the
// mean number of examples, it receives no examples of the remaining labels. The partition is
// redrawn until every node has the minimum number of examples (the Least field).
//
// The method is from Hsu et al. 2019, in the form used by Li et al. 2022, §4.1.
type dirichlet struct {
	Alpha float64 // concentration, above 0
	// Least is the minimum number of examples per node. 0 means 10, or a quarter of the mean number
	// per node if that is smaller.
	Least int
}

const (
	// maxDraws is the number of random partitions that are tried before giving up.
	maxDraws = 200
	// drawsPerCandidate limits the search for a smaller number of nodes, which the error message
	// suggests if partitioning fails. The search tries at most this many random partitions for each
	// number of nodes.
	drawsPerCandidate = 20
)

// Divide implements Partitioner.
func (d dirichlet) Divide(x Examples, nodes int, rng *rand.Rand) ([][]int32, error) {
	if err := checkLabelSkew(x, d.Alpha); err != nil {
		return nil, err
	}
	draw := func(nodes int) [][]int32 { return d.draw(x, nodes, rng) }
	return drawWithMinSize(draw, len(x.Labels), nodes, d.Least,
		"increase alpha, or use kind dirichlet-equal")
}

// checkLabelSkew returns an error unless label proportions can be drawn with this concentration.
func checkLabelSkew(x Examples, alpha float64) error {
	switch {
	case x.Classes < 2:
		return errNoLabels
	case !validConcentration(alpha):
		return setting.Errorf("alpha", " is %v; expected 0.001 to 1000000", alpha)
	}
	return nil
}

// draw draws one partition without enforcing the minimum size.
func (d dirichlet) draw(x Examples, nodes int, rng *rand.Rand) [][]int32 {
	parts := make([][]int32, nodes)
	for _, list := range byLabel(x, rng) {
		shares := sampleDirichlet(d.Alpha, nodes, rng)
		for i, part := range parts {
			if len(part)*nodes >= len(x.Labels) {
				shares[i] = 0
			}
		}
		at := 0
		for i, n := range apportion(shares, len(list)) {
			parts[i] = append(parts[i], list[at:at+n]...)
			at += n
		}
	}
	return parts
}

// drawWithMinSize draws random partitions until it finds one in which every node has the requested
// minimum number of examples. A minimum of 0 selects the default.
//
// If all draws fail, the error suggests a lower minimum or a smaller number of nodes. The suggested
// value is the largest one that worked in a draw.
func drawWithMinSize(
	draw func(nodes int) [][]int32, examples, nodes, asked int, otherFix string,
) ([][]int32, error) {
	minSize := defaultMinSize(asked, examples, nodes)
	if minSize < 1 || minSize > examples/nodes {
		return nil, setting.Errorf("least", " is %d; expected 1 to %d, the mean number of examples "+
			"per node",
			minSize, examples/nodes)
	}
	best := 0
	for range maxDraws {
		parts := draw(nodes)
		n := minPartSize(parts)
		if n >= minSize {
			return parts, nil
		}
		best = max(best, n)
	}
	if best > 0 {
		return nil, setting.At("nodes",
			fmt.Errorf("in all %d random partitions tried, at least one of the %d nodes had fewer than %d "+
				"examples; set partition.least to %d or less, or %s",
				maxDraws, nodes, minSize, best, otherFix))
	}
	fewer := largestFitting(nodes, func(n int) bool {
		for range drawsPerCandidate {
			if minPartSize(draw(n)) >= defaultMinSize(asked, examples, n) {
				return true
			}
		}
		return false
	})
	noun := "nodes"
	if fewer == 1 {
		noun = "node"
	}
	return nil, setting.At("nodes",
		fmt.Errorf("in all %d random partitions tried, at least one of the %d nodes had no examples; "+
			"use at most %d %s, or %s", maxDraws, nodes, fewer, noun, otherFix))
}

// largestFitting uses binary search to find the largest number below n for which the callback
// returns true. The callback must return true for 1. If it returns true for a number, it must also
// return true for all smaller numbers.
func largestFitting(n int, fits func(n int) bool) int {
	low, high := 1, n // invariant: fits(low) is true, and high is too large
	for high-low > 1 {
		if middle := (low + high) / 2; fits(middle) {
			low = middle
		} else {
			high = middle
		}
	}
	return low
}

func minPartSize(parts [][]int32) int {
	n := math.MaxInt
	for _, p := range parts {
		n = min(n, len(p))
	}
	return n
}

// validConcentration reports whether alpha is in the range that sampleDirichlet supports.
func validConcentration(alpha float64) bool { return alpha >= 1e-3 && alpha <= 1e6 }

// sampleDirichlet draws n proportions that sum to 1. It works with the logarithms of gamma
// variates, because the variates often underflow for a small alpha.
func sampleDirichlet(alpha float64, n int, rng *rand.Rand) []float64 {
	logs, top := make([]float64, n), math.Inf(-1)
	for i := range logs {
		logs[i] = sampleLogGamma(alpha, rng)
		top = max(top, logs[i])
	}
	sum := 0.0
	for i, l := range logs {
		logs[i] = math.Exp(l - top)
		sum += logs[i]
	}
	for i := range logs {
		logs[i] /= sum
	}
	return logs
}

// sampleLogGamma draws the logarithm of a gamma variate with shape alpha and scale 1 (Marsaglia and
// Tsang 2000, "A Simple Method for Generating Gamma Variables"). For alpha below 1, it derives the
// result from a variate with shape alpha+1 (ibid. §6).
func sampleLogGamma(alpha float64, rng *rand.Rand) float64 {
	if alpha < 1 {
		return sampleLogGamma(alpha+1, rng) + math.Log(1-rng.Float64())/alpha
	}
	d := alpha - 1./3
	c := 1 / math.Sqrt(9*d)
	for {
		z := rng.NormFloat64()
		v := 1 + c*z
		if v <= 0 {
			continue
		}
		v = v * v * v
		if math.Log(1-rng.Float64()) < z*z/2+d-d*v+d*math.Log(v) {
			return math.Log(d * v)
		}
	}
}

// apportion divides n into integers in proportion to shares, which need not sum to 1. It rounds the
// cumulative boundaries down. If all shares are 0, the portions differ by at most one.
func apportion(shares []float64, n int) []int {
	sum := 0.0
	for _, s := range shares {
		sum += s
	}
	out, at, done := make([]int, len(shares)), 0.0, 0
	for i, s := range shares {
		at += s
		border := n
		switch {
		case i == len(shares)-1:
		case sum > 0:
			border = min(int(at/sum*float64(n)), n)
		default:
			border = (i + 1) * n / len(shares)
		}
		out[i], done = border-done, border
	}
	return out
}
