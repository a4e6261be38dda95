package nn

import "math/rand/v2"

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
