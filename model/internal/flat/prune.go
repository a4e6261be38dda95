package flat

import (
	"math"
	"slices"
)

// Prune performs magnitude pruning: it sets the given fraction of the weights to 0, starting with
// the smallest magnitudes. Among equal magnitudes, earlier weights are pruned first.
func (l Layout) Prune(params []float32, share float64) {
	sizes := make([]float32, 0, len(params))
	var weights [][]float32 // Only weight matrices and embedding tables are pruned.
	for _, t := range l {
		if t.numScales() > 0 {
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
	last := sizes[left-1] // the largest magnitude that is pruned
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

// PruneRelative is like Prune, but first divides each weight by the L2 norm of all weights of the
// same output. The ranking is therefore unaffected when an output is rescaled, for example by
// folding in a batch normalisation.
func (l Layout) PruneRelative(params []float32, share float64) {
	relative := slices.Clone(params)
	for _, t := range l {
		if !t.Weight {
			continue
		}
		w, squares := relative[t.Offset:][:t.Len()], make([]float64, t.Outputs())
		for i, v := range w {
			squares[i%len(squares)] += float64(v) * float64(v)
		}
		for i, v := range w {
			w[i] = float32(float64(v) / math.Sqrt(max(squares[i%len(squares)], 1e-300)))
		}
	}
	l.Prune(relative, share)
	for i, v := range relative {
		if v == 0 {
			params[i] = 0
		}
	}
}
