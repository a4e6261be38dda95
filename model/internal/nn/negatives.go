package nn

import "math/rand/v2"

// DrawNegatives fills the columns behind the chosen item of each example with other items, drawn
// uniformly. The losses bpr and sampled-softmax rank the chosen item above them. width is the
// number of columns, chosen the column of the chosen item, and items the number of items, at least
// two. Call it before each epoch, from TrainConfig.Redraw.
func DrawNegatives(x []float32, width, chosen, items int, rng *rand.Rand) {
	for ; len(x) > 0; x = x[width:] {
		for i := chosen + 1; i < width; i++ {
			item := rng.IntN(items - 1)
			if item >= int(x[chosen]) {
				item++
			}
			x[i] = float32(item)
		}
	}
}
