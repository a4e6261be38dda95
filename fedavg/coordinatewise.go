package fedavg

import "choir.example/internal/kernel"

// forEachTile splits the vectors into blocks of kernel.Lanes coordinates, and calls f for each
// block in order. f receives:
//
//   - at: the index of the block's first coordinate;
//   - lanes: the number of coordinates in the block, which may be smaller in the last block;
//   - tile: a matrix with one row per vector and one column per coordinate, which f may modify.
func forEachTile(vectors [][]int32, f func(at, lanes int, tile []int32)) {
	// This many tiles are filled in one pass over the vectors. Filling several tiles at once is
	// faster, because more of each vector is read sequentially.
	const together = 8
	size, length := len(vectors)*kernel.Lanes, len(vectors[0])
	all := make([]int32, together*size)
	for from := 0; from < length; from += together * kernel.Lanes {
		to := min(from+together*kernel.Lanes, length)
		for i, v := range vectors {
			for at := from; at < to; at += kernel.Lanes {
				row := all[(at-from)/kernel.Lanes*size+i*kernel.Lanes:][:kernel.Lanes]
				copy(row, v[at:min(at+kernel.Lanes, to)])
			}
		}
		for at := from; at < to; at += kernel.Lanes {
			tile := all[(at-from)/kernel.Lanes*size:][:size]
			f(at, min(kernel.Lanes, to-at), tile)
		}
	}
}

// meanOfRanks writes to out, for each coordinate, the mean of the values with ranks lo to hi-1.
func meanOfRanks(vectors [][]int32, lo, hi int, out []float64) {
	network, count := kernel.NewNetwork(len(vectors), lo, hi), float64(hi-lo)
	forEachTile(vectors, func(at, lanes int, tile []int32) {
		network.Sort(tile)
		var sum [kernel.Lanes]int64
		kernel.AddRows(&sum, tile[lo*kernel.Lanes:hi*kernel.Lanes])
		for i, s := range sum[:lanes] {
			out[at+i] = float64(s) / count
		}
	})
}
