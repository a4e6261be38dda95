package flat

import (
	"fmt"
	"math/bits"
)

// The int8 weights of a pruned model are mostly zeros. A file then holds only the others, in order,
// and beside them a mask: a bit for each weight, the lowest bit of a byte first, which is 1 if the
// weight is in the file. A tensor is stored this way only if that makes it smaller, so that a model
// still has exactly one file.

// maskLen is the length in bytes of the mask of n weights.
func maskLen(n int) int { return (n + 7) / 8 }

// sparseIsSmaller reports whether a mask and the kept ones of n weights are smaller than all n.
// Without any kept weight there would be an empty tensor, which some readers refuse.
func sparseIsSmaller(kept, n int) bool { return kept > 0 && kept+maskLen(n) < n }

// PackSparse returns the weights that are not 0, and their mask.
func PackSparse(weights []int8) (kept, mask []byte) {
	mask = make([]byte, maskLen(len(weights)))
	for i, w := range weights {
		if w != 0 {
			kept, mask[i/8] = append(kept, byte(w)), mask[i/8]|1<<(i%8)
		}
	}
	return kept, mask
}

// unpackSparse returns the n weights that PackSparse wrote.
func unpackSparse(kept, mask []byte, n int) ([]int8, error) {
	ones := 0
	for _, b := range mask {
		ones += bits.OnesCount8(b)
	}
	switch {
	case ones != len(kept):
		return nil, fmt.Errorf("a mask of %d weights beside %d", ones, len(kept))
	case n%8 != 0 && mask[len(mask)-1]>>(n%8) != 0:
		return nil, fmt.Errorf("the mask has more bits than the %d weights", n)
	case !sparseIsSmaller(len(kept), n):
		return nil, fmt.Errorf("%d of %d weights beside a mask, which is no smaller", len(kept), n)
	}
	weights := make([]int8, n)
	for i := range weights {
		if mask[i/8]>>(i%8)&1 == 0 {
			continue
		}
		if kept[0] == 0 {
			return nil, fmt.Errorf("a weight beside the mask is 0")
		}
		weights[i], kept = int8(kept[0]), kept[1:]
	}
	return weights, nil
}
