package fedavg

import "choir.example/model/kernel"

// Bulyan chooses θ = n-2f vectors, one after the other by Krum among those that are left. For each
// coordinate it takes the mean of the θ-2f chosen values closest to the median (El Mhamdi et al.
// 2018, "The Hidden Vulnerability of Distributed Learning in Byzantium", §4). When too few vectors
// are left for Krum's n-f-2 neighbours, it looks at one neighbour. Of values equally close to the
// median it takes the smaller ones. Weights are ignored.
type Bulyan struct {
	F int // number of liars to withstand: n ≥ 4f+3
}

// Check implements Rule.
func (r Bulyan) Check(updates int) error {
	return checkMinUpdates("bulyan", r.F, updates, fourTimesPlusThree)
}

// Needs implements Rule.
func (Bulyan) Needs() RuleNeeds { return RuleNeeds{} }

// Combine implements Rule.
func (r Bulyan) Combine(c *Combination) error {
	n := len(c.Vectors)
	k := newNeighbours(squaredDistances(c.Vectors), n, r.F)
	var chosen []int
	for range n - 2*r.F {
		best := k.best()
		k.remove(best)
		chosen = append(chosen, best)
	}
	meanAroundMedian(pick(c.Vectors, chosen), len(chosen)-2*r.F, c.Out)
	return nil
}

// meanAroundMedian writes to out, coordinate by coordinate, the mean of the count values closest to
// the median. Sorted, these values lie side by side. The window starts at the smallest values and
// moves up while the next value is closer to the median than the one it would leave behind; this is
// done for all columns at once, without a branch.
func meanAroundMedian(vectors [][]int32, count int, out []float64) {
	n := len(vectors)
	network := kernel.NewNetwork(n, 0, n)
	forEachTile(vectors, func(at, lanes int, tile []int32) {
		network.Sort(tile)
		row := func(i int) *[kernel.Lanes]int32 { return (*[kernel.Lanes]int32)(tile[i*kernel.Lanes:]) }
		var sum, twice [kernel.Lanes]int64 // twice the median
		kernel.AddRows(&twice, row((n - 1) / 2)[:])
		kernel.AddRows(&twice, row(n / 2)[:])
		kernel.AddRows(&sum, tile[:count*kernel.Lanes])
		for i := range n - count {
			outgoing, incoming := row(i), row(i+count)
			for l := range sum {
				x, y := int64(outgoing[l]), int64(incoming[l])
				closer := (x + y - twice[l]) >> 63 // all ones if y - median < median - x
				sum[l] += (y - x) & closer
			}
		}
		for i, s := range sum[:lanes] {
			out[at+i] = float64(s) / float64(count)
		}
	})
}
