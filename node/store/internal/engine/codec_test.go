package engine

import (
	"math"
	"slices"
	"testing"

	"choir.example/internal/data/schemas"
)

// Every number is decoded bit for bit, whichever encoding its column uses.
func TestColumnsKeepEveryBit(t *testing.T) {
	edges := []float64{0, math.Copysign(0, -1), 1, 254, 255, 256, 65534, 65535, 65536, -1, 0.5, 0.1,
		1 << 24, 1<<24 + 1, 1e15, math.MaxFloat32, 1e39, 5e-324, math.NaN(), -math.NaN(),
		math.Inf(1)}
	var out Batch
	for _, x := range edges {
		for _, y := range edges {
			in := Batch{width: 2}
			in.add(schemas.Row{x, 3}, Meta{Part: Held, Arrived: -62135596800, FirstSeen: 1<<32 + 1})
			in.add(schemas.Row{y, x}, Meta{Part: Train, feedbackKey: FeedbackKey{2}})
			must(t, out.decode(in.encode(&Shape{}), 2, nil))
			if !slices.Equal(in.Meta, out.Meta) || !slices.EqualFunc(in.values, out.values,
				func(a, b float64) bool {
					return math.Float64bits(orMissing(a)) == math.Float64bits(b)
				}) {
				t.Fatalf("%v became %v, %+v", in.values, out.values, out.Meta)
			}
		}
	}
}

func FuzzBlockOfImages(f *testing.F) {
	b := Batch{width: 4}
	b.add(schemas.Row{1, 1 << 40, 7, 0}, Meta{Part: Train})
	f.Add(b.encode(&Shape{image: [2]int{1, 3}}))
	f.Fuzz(func(_ *testing.T, plain []byte) {
		_ = new(Batch).decode(plain, 4, nil)
		_ = new(Batch).decode(plain, 5,
			&widening{places: []int{0, 3, 4, 1}, blank: make(schemas.Row, 5)})
	})
}
