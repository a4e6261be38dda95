package fedavg

import "choir.example/internal/kernel"

// bulyan is a robust aggregation rule (El Mhamdi et al. 2018, "The Hidden Vulnerability of
// Distributed Learning in Byzantium", §4). Given n vectors, of which up to f are Byzantine, it
// works in two steps:
//
//   - It selects n-2f vectors, one at a time, by applying Krum to the remaining vectors.
//   - For each coordinate, it averages the n-4f selected values that are closest to the median.
//
// Krum scores a vector by its nearest neighbours. When too few vectors remain for the usual number
// of neighbours, it uses one. If values are equally close to the median, the smaller ones are
// preferred. Weights are ignored.
type bulyan struct {
	F int // number of Byzantine nodes to tolerate; there must be at least 4F+3 updates
}

// Check implements Rule.
func (r bulyan) Check(updates int) error {
	return checkMinUpdates("bulyan", r.F, updates, fourTimesPlusThree)
}

// Needs implements Rule.
func (bulyan) Needs() RuleNeeds { return RuleNeeds{} }

// Combine implements Rule.
func (r bulyan) Combine(c *Combination) error {
	n := len(c.Vectors)
	k := newNeighbours(c.squaredDistances(), n, r.F)
	var chosen []int
	for range n - 2*r.F {
		best := k.best()
		k.remove(best)
		chosen = append(chosen, best)
	}
	c.meanAroundMedian(chosen, len(chosen)-2*r.F)
	return nil
}

// meanAroundMedian averages, for each coordinate, the `count` values that are closest to the
// median. It writes the results to `out`.
//
// After sorting, these values form a contiguous window. The window starts at the smallest values,
// and slides up as long as the entering value is closer to the median than the leaving one. Several
// coordinates are processed at once, without branches.
func meanAroundMedian(vectors [][]int32, count int, out []float64) {
	n := len(vectors)
	network := kernel.NewNetwork(n, 0, n)
	forEachTile(vectors, func(at, lanes int, tile []int32) {
		network.Sort(tile)
		row := func(i int) *[kernel.Lanes]int32 { return (*[kernel.Lanes]int32)(tile[i*kernel.Lanes:]) }
		// For each coordinate, `sum` is the total of the values in the sliding window, and `twice`
		// is the median times 2. Doubling the median keeps it an integer.
		var sum, twice [kernel.Lanes]int64
		kernel.AddRows(&twice, row((n - 1) / 2)[:])
		kernel.AddRows(&twice, row(n / 2)[:])
		kernel.AddRows(&sum, tile[:count*kernel.Lanes])
		for i := range n - count {
			outgoing, incoming := row(i), row(i+count)
			for l := range sum {
				x, y := int64(outgoing[l]), int64(incoming[l])
				// This bit mask is all ones if the value that enters the window (y) is closer to
				// the median than the value that leaves it (x). Otherwise it is zero.
				closer := (x + y - twice[l]) >> 63
				sum[l] += (y - x) & closer
			}
		}
		for i, s := range sum[:lanes] {
			out[at+i] = float64(s) / float64(count)
		}
	})
}
