package fedavg

import (
	"math"

	"choir.example/internal/kernel"
)

// exactBlocks is the number of blocks of kernel.DotColumns coordinates that can be summed in an
// int64 without overflow. Together they hold 2^14 coordinates, and a squared difference is at most
// 2^48, so their sum is at most 2^62. For longer vectors, the partial sums are added in float64 in
// a fixed order, so the result is identical on every processor.
const exactBlocks = 32

// squaredDistances returns the n×n matrix of squared Euclidean distances between the vectors, in
// grid units.
func squaredDistances(vectors [][]int32) []float64 {
	n := len(vectors)
	out, dots, scratch := make([]float64, n*n), make([]int64, n*n),
		make([]float64, kernel.DotScratch(n))
	block, length := make([][]int32, n), len(vectors[0])
	for from := 0; from < length; from += exactBlocks * kernel.DotColumns {
		clear(dots)
		end := min(from+exactBlocks*kernel.DotColumns, length)
		for at := from; at < end; at += kernel.DotColumns {
			for i, v := range vectors {
				block[i] = v[at:min(at+kernel.DotColumns, end)]
			}
			kernel.AddDots(dots, block, scratch)
		}
		for i := range n {
			for j := range i {
				d := float64(dots[i*n+i] + dots[j*n+j] - 2*dots[i*n+j])
				out[i*n+j] += d
				out[j*n+i] += d
			}
		}
	}
	return out
}

// dot returns the dot product of a and b in grid units. It is exact within blocks of 2^14
// coordinates, and adds the block sums in order.
func dot(a, b []int32) float64 {
	var total float64
	for len(a) > 0 {
		n := min(len(a), exactBlocks*kernel.DotColumns)
		var s int64
		for i, v := range a[:n] {
			s += int64(v) * int64(b[i])
		}
		total += float64(s)
		a, b = a[n:], b[n:]
	}
	return total
}

// norm returns the Euclidean norm of an integer vector.
func norm(v []int32) float64 { return math.Sqrt(dot(v, v)) }

// distance returns the Euclidean distance between v and q. The squared differences are added in a
// fixed order, so that the result is the same on every processor.
func distance[T int32 | float32](v []float64, q []T) float64 {
	var s [4]float64
	for i, x := range q {
		d := float64(x) - v[i]
		s[i%4] += float64(d * d)
	}
	return math.Sqrt((s[0] + s[1]) + (s[2] + s[3]))
}

// mean writes the unweighted mean of the vectors to out. Sums are exact and divided once.
func mean(vectors [][]int32, out []float64) {
	sum := make([]int64, min(len(out), meanBlock))
	count := float64(len(vectors))
	for from := 0; from < len(out); from += meanBlock {
		to := min(from+meanBlock, len(out))
		clear(sum)
		for _, v := range vectors {
			kernel.AddScaled(sum[:to-from], v[from:to], 1)
		}
		for i, s := range sum[:to-from] {
			out[from+i] = float64(s) / count
		}
	}
}

// meanBlock is the number of coordinates that are averaged at a time. It is small enough for their
// running sums to fit in the L1 cache.
const meanBlock = 2048

// addWeighted adds weights[i]·vectors[i] to out for each i in order.
func addWeighted(vectors [][]int32, weights []float64, out []float64) {
	for from := 0; from < len(out); from += meanBlock {
		to := min(from+meanBlock, len(out))
		for i, v := range vectors {
			kernel.AddScaledDouble(out[from:to], v[from:to], weights[i])
		}
	}
}
