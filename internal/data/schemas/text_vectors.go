package schemas

import (
	"fmt"
	"math"

	"choir.example/internal/data/textvalue"
)

// An encoder's vectors share a large part, which says nothing about the label and yet uses up the
// clip norm of DP-SGD. So a private job subtracts their noised mean, and gives the rest the full
// length again. Only bounded statistics sum vectors, because with few rows an exact sum reveals
// texts. Other jobs have zeros in their place, and read vectors as they are.

// collectVectors adds the count and the sum of each encoded column's vectors to Collect's sums.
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

// nearestCentre completes the sums of an encoded column, whose count is there. No mean of unit
// vectors is longer than 1. A longer one is mostly noise, and shrinks the more the longer it is.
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

// vectorStatistics reads the count and the sum of an encoded column's vectors.
func vectorStatistics(sums []int64, rows int64) (cs columnStats, _ error) {
	count := sums[0]
	if count < 0 || count > rows {
		return cs, fmt.Errorf("%d vectors over %d rows", count, rows)
	}
	for i, v := range sums[1:] {
		if v < -count*StatGrid || v > count*StatGrid {
			return cs, fmt.Errorf("sum %d is %d over %d vectors", 1+i, v, count)
		}
		if count > 0 {
			cs.centre = append(cs.centre, float32(float64(v)/float64(count)*vectorGain/StatGrid))
		}
	}
	return cs, nil
}

// centreVector centres the features of one text in place, and keeps their length.
func (cs *columnStats) centreVector(x []float32) {
	if cs.centre == nil {
		return
	}
	squares := 0.
	for i, mean := range cs.centre {
		x[i] -= mean
		squares += float64(float64(x[i]) * float64(x[i]))
	}
	const shortest = vectorGain / 100. // what is nearer to the centre is the rounding of the vector
	scale := float32(vectorGain / max(math.Sqrt(squares), shortest))
	for i := range x {
		x[i] *= scale
	}
}
