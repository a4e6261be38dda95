package schemas

import (
	"fmt"
	"math"

	"choir.example/internal/data/textvalue"
)

// The text embeddings from an encoder have a large mean. This mean carries no information about the
// label, but it takes up much of the gradient norm that DP-SGD allows. A private job therefore
// subtracts a noisy estimate of the mean from each embedding, and rescales the result to the
// original length.
//
// Only private jobs sum the embeddings to estimate the mean. In other jobs the sum would have no
// noise, and an exact sum over few rows would reveal the texts. Those jobs leave the sum at zero
// and use the embeddings unchanged.

// collectVectors adds the rows' text embeddings to the statistics in `sums`. For each text column
// with an encoder, it adds the number of embeddings and their sum. The slice has the same layout as
// the result of Collect.
func (s *Schema) collectVectors(sums []int64, rows []Row) {
	s.eachStat(func(c *Column, at int) {
		if c.Dim == 0 {
			return
		}
		from, to := s.Place(c.Name)
		vector := make([]float32, c.Dim)
		for _, row := range rows {
			if textvalue.FormOf(row[from:to]) != textvalue.Vector {
				continue
			}
			textvalue.VectorOf(row[from:to], vector, StatGrid)
			sums[at]++
			for i, v := range vector {
				sums[at+1+i] += int64(v)
			}
		}
	})
}

// nearestCentre converts the noisy sum of a column's embeddings to the fixed-point units of
// Statistics, and stores it in sums[1:]. The count in sums[0] must already be set.
//
// The embeddings are unit vectors, so their true mean has a length of at most 1. A noisy mean that
// is longer than 1 is mostly noise. In that case, nearestCentre shrinks the sum by dividing it by
// the mean's squared length.
func nearestCentre(sums, noised []int64) {
	all, squares := float64(sums[0])*boundedGrid, 0.
	for _, v := range noised {
		mean := float64(v) / all
		squares += float64(mean * mean)
	}
	for i, v := range noised {
		sums[1+i] = int64(float64(v) / max(squares, 1) * (StatGrid / boundedGrid))
	}
}

// vectorStatistics validates the count and sum of an encoded column's embeddings, and computes
// their mean.
func vectorStatistics(sums []int64, rows int64) (cs columnStats, _ error) {
	count := sums[0]
	if count < 0 || count > rows {
		return cs, fmt.Errorf("a count of %d embeddings is impossible for %d rows", count, rows)
	}
	for i, v := range sums[1:] {
		if v < -count*StatGrid || v > count*StatGrid {
			return cs, fmt.Errorf("sum %d is %d, which is impossible for %d embeddings", 1+i, v, count)
		}
		if count > 0 {
			cs.centre = append(cs.centre, float32(float64(v)/float64(count)*vectorGain/StatGrid))
		}
	}
	return cs, nil
}

// centreVector subtracts the mean embedding from x in place, and rescales x to its original length.
func (cs *columnStats) centreVector(x []float32) {
	if cs.centre == nil {
		return
	}
	squares := 0.
	for i, mean := range cs.centre {
		x[i] -= mean
		squares += float64(float64(x[i]) * float64(x[i]))
	}
	// If x almost equals the mean, the difference is only rounding error. Limit the scale factor so
	// that this error is not amplified.
	const shortest = vectorGain / 100.
	scale := float32(vectorGain / max(math.Sqrt(squares), shortest))
	for i := range x {
		x[i] *= scale
	}
}
