package trees

import (
	"math/rand/v2"
	"slices"
	"testing"
)

// The sums are largest when all rows are identical and have the label that the model considers
// least likely.
func TestVectorsStayWithinTheirBounds(t *testing.T) {
	t.Run("exact", func(t *testing.T) { stayWithinBounds(t, func(r *run) *run { return r }) })
	t.Run("coarse", func(t *testing.T) { stayWithinBounds(t, (*run).coarsely) })
}

func stayWithinBounds(t *testing.T, as func(*run) *run) {
	const rows = 300
	for o, label := range objectives {
		r := as(start(t, o, 4, 8)).train(3, draw(1, 200, label))
		one := draw(2, 1, label)
		for _, y := range []float32{0, 1, 1e6, -1e6} {
			if !o.accepts(y) {
				continue
			}
			node := r.prepare(table{defaults, slices.Repeat(one.x, rows), slices.Repeat([]float32{y}, rows)})
			vector, _ := r.Contribute(r.params, node[0])
			covered := 0
			for _, s := range r.Bounds(rows) {
				for k := range s.Len {
					at := s.At + k*s.Stride
					if v := int64(vector[at]) + int64(vector[s.High+at])<<digitBits; v < s.Min || v > s.Max {
						t.Fatalf("%T, label %v: sum %d is %d, want %d to %d", o, y, at, v, s.Min, s.Max)
					}
				}
				covered += 2 * s.Len
			}
			if covered != len(vector) || r.Examples(vector) != rows {
				t.Errorf("%T: bounds for %d of %d numbers, and %d rows", o, covered, len(vector),
					r.Examples(vector))
			}
		}
	}
}

func TestNoLeafHasFewerRowsThanAsked(t *testing.T) {
	const lowerLimit = 30
	for o, label := range objectives {
		noisy := func(row []float32, rng *rand.Rand) float64 {
			row = slices.Clone(row)
			rng.Shuffle(2, func(int, int) { row[0], row[2] = float32(rng.IntN(256)), float32(rng.IntN(70)) })
			return label(row, rng)
		}
		all := draw(1, 400, noisy)
		smallest := func(leafRows int, coarse bool) int {
			r := start(t, o, 5, 8)
			if coarse {
				r.coarsely()
			}
			r.LeafRows = leafRows
			m, rows, fewest := r.train(8, all).model(r.params), r.prepare(all)[0], len(all.y)
			for tree := range 8 {
				counts := map[uint8]int{}
				for _, leaf := range rows.nodeIndices(m, new(router), tree, r.Depth) {
					counts[leaf]++
				}
				for _, n := range counts {
					fewest = min(fewest, n)
				}
			}
			return fewest
		}
		for _, coarse := range []bool{false, true} {
			with, without := smallest(lowerLimit, coarse), smallest(0, coarse)
			if with < lowerLimit || with > 200 || without >= lowerLimit {
				t.Errorf("%T, coarse %v: the smallest leaf has %d rows, and %d without a bound", o, coarse,
					with, without)
			}
		}
	}
}
