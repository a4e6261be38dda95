package flat

import "slices"

// Prune sets the share of weights with the smallest magnitudes to 0. Among equal ones, the first
// go.
func (l Layout) Prune(params []float32, share float64) {
	sizes := make([]float32, 0, len(params))
	var weights [][]float32 // the parts that become int8
	for _, t := range l {
		if t.scales() > 0 {
			weights = append(weights, params[t.Offset:][:t.Len()])
		}
	}
	for _, w := range weights {
		for _, v := range w {
			sizes = append(sizes, max(v, -v))
		}
	}
	left := int(share * float64(len(sizes)))
	if left == 0 {
		return
	}
	slices.Sort(sizes)
	last := sizes[left-1] // the largest magnitude that goes
	smaller, _ := slices.BinarySearch(sizes, last)
	equal := left - smaller
	for _, w := range weights {
		for i, v := range w {
			switch size := max(v, -v); {
			case size < last:
				w[i] = 0
			case size == last && equal > 0:
				w[i], equal = 0, equal-1
			}
		}
	}
}
