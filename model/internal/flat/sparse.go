package flat

import (
	"fmt"
	"math/bits"
)

// The int8 weights of a pruned model are mostly zeros. A file then stores only the non-zero
// weights, in order, plus a mask with one bit per weight. A bit is 1 if the weight is stored; bits
// are ordered from least to most significant. A tensor is stored in this sparse form only if that
// makes it smaller, so each model still has exactly one valid encoding.

// maskLen is the length in bytes of the mask of n weights.
func maskLen(n int) int { return (n + 7) / 8 }

// sparseIsSmaller reports whether a tensor of n weights is smaller in sparse form than in dense
// form. `kept` is the number of non-zero weights. The result is false for an all-zero tensor,
// because its sparse form would be empty, and some readers reject empty tensors.
func sparseIsSmaller(kept, n int) bool { return kept > 0 && kept+maskLen(n) < n }

// PackSparse returns the non-zero weights and a bit mask of their positions.
func PackSparse(weights []int8) (kept, mask []byte) {
	mask = make([]byte, maskLen(len(weights)))
	for i, w := range weights {
		if w != 0 {
			kept, mask[i/8] = append(kept, byte(w)), mask[i/8]|1<<(i%8)
		}
	}
	return kept, mask
}

// unpackSparse reverses PackSparse and returns all n weights.
func unpackSparse(kept, mask []byte, n int) ([]int8, error) {
	ones := 0
	for _, b := range mask {
		ones += bits.OnesCount8(b)
	}
	switch {
	case ones != len(kept):
		return nil, fmt.Errorf("the mask marks %d weights, but %d are stored", ones, len(kept))
	case n%8 != 0 && mask[len(mask)-1]>>(n%8) != 0:
		return nil, fmt.Errorf("the mask has bits set beyond the tensor's %d weights", n)
	case !sparseIsSmaller(len(kept), n):
		return nil, fmt.Errorf("the tensor stores %d of %d weights in sparse form, which saves no "+
			"space; expected the dense form", len(kept), n)
	}
	weights := make([]int8, n)
	for i := range weights {
		if mask[i/8]>>(i%8)&1 == 0 {
			continue
		}
		if kept[0] == 0 {
			return nil, fmt.Errorf("a stored weight of a sparse tensor is 0; expected only non-zero weights")
		}
		weights[i], kept = int8(kept[0]), kept[1:]
	}
	return weights, nil
}
