package fedavg

import (
	"fmt"
	"math"

	"choir.example/internal/encoding/raw"
	"choir.example/internal/kernel"
	"choir.example/internal/tiles"
)

// A robust rule compares whole updates, which needs one grid. In a round with tiles, that grid can
// be far too coarse for a tensor of small values. The built-in rules therefore use it only for the
// distances between updates. They compute norms and their result from the unrounded values.

// combineTiles writes the robust rule's result for vector i of updates with tiles to out.
func (a *Algorithm) combineTiles(
	i int, c *Counted, each []Named, memory [][]float32, out []float64,
) error {
	rc := &Combination{Out: out, Seed: c.Seed}
	for _, u := range each {
		values := make([]float32, len(out))
		if err := a.plan.Values(u.Tiles, i, values); err != nil {
			return fmt.Errorf("%s: %w", u.Node, err)
		}
		rc.unrounded = append(rc.unrounded, values)
		rc.Weights = append(rc.Weights, u.Weight)
	}

	// A variance can change a million times more than a weight, and would decide every comparison.
	medians := make([][]float64, len(a.runningStats))
	for k, part := range a.runningStats {
		stats := Combination{Out: make([]float64, part.To-part.From)}
		for _, values := range rc.unrounded {
			stats.unrounded = append(stats.unrounded, values[part.From:part.To])
		}
		stats.meanOfRanks((len(each)-1)/2, len(each)/2+1)
		medians[k] = stats.Out
		for _, values := range stats.unrounded {
			clear(values)
		}
	}

	// A Byzantine minority cannot control the median. FLTrust tolerates a majority, so its grid
	// follows the trusted update.
	step := tiles.CommonStep(rc.unrounded)
	if a.Trusts() {
		rc.trusted = make([]float32, len(out))
		if err := a.plan.Values(c.Trusted.Tiles, i, rc.trusted); err != nil {
			return fmt.Errorf("the trusted update: %w", err)
		}
		step = tiles.CommonStep([][]float32{rc.trusted})
		rc.Trusted = tiles.ToGrid(rc.trusted, step)
	}
	for _, values := range rc.unrounded {
		rc.Vectors = append(rc.Vectors, tiles.ToGrid(values, step))
	}
	rc.Finer = a.Grid.Step() / step
	if err := a.applyRule(rc, i, memory); err != nil {
		return err
	}

	for k := range out {
		out[k] *= step
	}
	for k, part := range a.runningStats {
		copy(out[part.From:], medians[k])
	}
	return nil
}

// squaredDistances returns the n×n matrix of squared distances between the vectors. Each includes
// both vectors' rounding errors, so that a node cannot hide a change below the grid's step.
func (c *Combination) squaredDistances() []float64 {
	squared := squaredDistances(c.Vectors)
	n := len(c.Vectors)
	for i, values := range c.unrounded {
		var hidden float64
		for k, x := range values {
			d := float64(x) - float64(c.Vectors[i][k])
			hidden += float64(d * d)
		}
		for j := range n {
			if j != i {
				squared[i*n+j] += hidden
				squared[j*n+i] += hidden
			}
		}
	}
	return squared
}

// norm returns the Euclidean norm of vector i.
func (c *Combination) norm(i int) float64 {
	if c.unrounded == nil {
		return norm(c.Vectors[i])
	}
	return math.Sqrt(dotUnrounded(c.unrounded[i], c.unrounded[i]))
}

func (c *Combination) trustedNorm() float64 {
	if c.unrounded == nil {
		return norm(c.Trusted)
	}
	return math.Sqrt(dotUnrounded(c.trusted, c.trusted))
}

// dotTrusted returns the dot product of vector i and the trusted update.
func (c *Combination) dotTrusted(i int) float64 {
	if c.unrounded == nil {
		return dot(c.Vectors[i], c.Trusted)
	}
	return dotUnrounded(c.unrounded[i], c.trusted)
}

func dotUnrounded(a, b []float32) float64 {
	var s [4]float64
	for k, x := range a {
		s[k%4] += float64(float64(x) * float64(b[k]))
	}
	return (s[0] + s[1]) + (s[2] + s[3])
}

// distance returns the Euclidean distance between vector i and Out.
func (c *Combination) distance(i int) float64 {
	if c.unrounded == nil {
		return distance(c.Out, c.Vectors[i])
	}
	return distance(c.Out, c.unrounded[i])
}

// addWeighted adds each vector times its share to Out, in order.
func (c *Combination) addWeighted(shares []float64) {
	if c.unrounded == nil {
		addWeighted(c.Vectors, shares, c.Out)
		return
	}
	for i, values := range c.unrounded {
		if shares[i] == 0 {
			continue
		}
		for k, x := range values {
			c.Out[k] += float64(shares[i] * float64(x))
		}
	}
}

// mean sets Out, which must be zero, to the unweighted mean of the chosen vectors.
func (c *Combination) mean(chosen []int) {
	if c.unrounded == nil {
		mean(pick(c.Vectors, chosen), c.Out)
		return
	}
	shares := make([]float64, len(c.unrounded))
	for _, i := range chosen {
		shares[i] = 1 / float64(len(chosen))
	}
	c.addWeighted(shares)
}

// meanOfRanks sets each coordinate of Out to the mean of the values with ranks lo to hi-1.
func (c *Combination) meanOfRanks(lo, hi int) {
	if c.unrounded == nil {
		meanOfRanks(c.Vectors, lo, hi, c.Out)
		return
	}
	forEachSorted(c.unrounded, lo, hi, func(k int, sorted []float64) { c.Out[k] = average(sorted) })
}

// meanAroundMedian is like the function of that name, for the chosen vectors.
func (c *Combination) meanAroundMedian(chosen []int, count int) {
	if c.unrounded == nil {
		meanAroundMedian(pick(c.Vectors, chosen), count, c.Out)
		return
	}
	n := len(chosen)
	forEachSorted(pick(c.unrounded, chosen), 0, n, func(k int, sorted []float64) {
		twice := sorted[(n-1)/2] + sorted[n/2]
		for len(sorted) > count && sorted[0]+sorted[count] < twice {
			sorted = sorted[1:]
		}
		c.Out[k] = average(sorted[:count])
	})
}

func average(values []float64) (mean float64) {
	for _, x := range values {
		mean += x
	}
	return mean / float64(len(values))
}

// forEachSorted calls f with each coordinate's values of the ranks lo to hi-1. They are in order
// only if these are all ranks; see kernel.NewNetwork.
func forEachSorted(vectors [][]float32, lo, hi int, f func(k int, sorted []float64)) {
	// Inverting all but the sign of a negative float32 makes its bits sort as an integer.
	flip := func(word int32) int32 { return word ^ word>>31&math.MaxInt32 }
	words := make([][]int32, len(vectors))
	for i, v := range vectors {
		words[i] = raw.Ints(v)
	}
	network := kernel.NewNetwork(len(vectors), lo, hi)
	sorted := make([]float64, hi-lo)
	forEachTile(words, func(at, lanes int, tile []int32) {
		for k, word := range tile {
			tile[k] = flip(word)
		}
		network.Sort(tile)
		for lane := range lanes {
			for i := range sorted {
				sorted[i] = float64(math.Float32frombits(uint32(flip(tile[(lo+i)*kernel.Lanes+lane]))))
			}
			f(at+lane, sorted)
		}
	})
}
