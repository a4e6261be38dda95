package model

import (
	"cmp"
	"fmt"
	"slices"
)

// PruneInt8 sets the given share of a network's weights to 0, those of the smallest magnitude in
// all layers together, and rounds the others to int8. Norms and other parameters stay. Files store
// the result without its zeros.
//
// x is any number of examples, such as public or made-up ones, or nil. With them, the biases of
// dense layers and convolutions make up for what the missing weights added on average, so that more
// weights can go for the same accuracy.
func PruneInt8(n *Network, params []float32, share float64, x []float32) ([]Int8Tensor, error) {
	if !(share > 0 && share < 1) {
		return nil, fmt.Errorf("prune a share of %v of the weights, want more than 0 and less than 1",
			share)
	}
	if len(params) != n.Size() || !Finite(params) {
		return nil, errNoFloats
	}
	pruned := slices.Clone(params)
	n.prune(pruned, share)
	if len(x) > 0 {
		n.correctBiases(params, pruned, x)
	}
	out, err := Quantise(n, pruned)
	for i := range out {
		out[i].Sparse = out[i].Weights != nil
	}
	return out, err
}

// prune sets the share of weights with the smallest magnitudes to 0. Among equal ones, the first
// go.
func (n *Network) prune(params []float32, share float64) {
	var sizes []float32
	for _, w := range n.weights(params) {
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
	for _, w := range n.weights(params) {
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

// weights returns the parts of the parameters that become int8. Counts beside a network stay:
// their magnitudes do not compare with its weights.
func (n *Network) weights(params []float32) (parts [][]float32) {
	for _, t := range cmp.Or(n.trained, n).Tensors() {
		if t.scales() > 0 {
			parts = append(parts, params[t.Offset:][:t.Len()])
		}
	}
	return parts
}
