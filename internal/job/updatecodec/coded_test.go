package updatecodec_test

import (
	"math"
	"math/rand/v2"
	"testing"

	"choir.example/fedavg"
	"choir.example/internal/encoding/codec"
	"choir.example/internal/job/updatecodec"
	"choir.example/internal/testutil/tier"
)

// delta returns a random update with an RMS of 1. Its rows of 64 values differ in scale, which
// gives tails as heavy as those of real updates. A fraction of the rows is zero, as in an
// embedding.
func delta(length int, spread, unread float64) []float32 {
	r, x := rand.New(rand.NewPCG(1, 2)), make([]float32, length)
	var scale, squares float64
	for i := range x {
		if i%64 == 0 {
			scale = math.Exp(spread * r.NormFloat64())
			if r.Float64() < unread {
				scale = 0
			}
		}
		x[i] = float32(scale * r.NormFloat64())
		squares += float64(x[i]) * float64(x[i])
	}
	for i := range x {
		x[i] /= float32(math.Sqrt(squares / float64(length)))
	}
	return x
}

// codedCase is a kind of vector that the adaptive codec sends.
type codedCase struct {
	name           string
	spread, unread float64 // see delta
	step           float64 // in multiples of the RMS
	bits           float64 // maximum bits per coordinate, including header and padding
}

// At a step of 4 RMS, Gaussian updates need the most bits: their entropy is 0.92.
var codedCases = []codedCase{
	{"update", 1, 0, 4, .8},
	{"gaussian", 0, 0, 4, 1.06},
	{"embedding", .5, .9, 4, .45},
	{"difference", 1, 0, 1, 2},
	{"fine", 1, 0, .01, 9},
}

// encode rounds x into q, and returns its payload.
func (c codedCase) encode(t testing.TB, x []float32, q []int32) []byte {
	var err error
	grid := (codec.Grid{Range: c.step * codec.MaxQ})
	if c.name == "difference" {
		_, err = grid.Quantise(x, q) // downloads round to the nearest value
	} else {
		_, err = grid.QuantiseRandomly(x, q, rand.NewPCG(3, 4))
	}
	ok(t, err)
	u := &fedavg.Update{Vectors: [][]int32{q}, Weight: 1}
	return must(updatecodec.Of(codedShape(len(q))).Encode(fedavg.Header{}, u))(t)
}

func codedShape(length int) fedavg.Shape {
	return fedavg.Shape{Vectors: []int{length}, WeightCap: 1, Coded: true}
}

// The lengths span a factor of two, so that some get the worst-case padding.
func TestBitsOfCodedUpdates(t *testing.T) {
	tier.Long.Require(t)
	for _, c := range codedCases {
		x, worst := delta(200_000, c.spread, c.unread), 0.0
		for n := len(x) / 2; n <= len(x); n += 5000 {
			worst = max(worst, 8*float64(len(c.encode(t, x[:n], make([]int32, n))))/float64(n))
		}
		t.Logf("%s: at most %.3f bits", c.name, worst)
		if worst > c.bits {
			t.Errorf("%s: want at most %v bits a coordinate", c.name, c.bits)
		}
	}
}

// The coordinators' size limit allows a coded payload of incompressible integers.
func TestLimitHoldsCodedNoise(t *testing.T) {
	r, shape := rand.New(rand.NewPCG(5, 6)), codedShape(100_000)
	shape.Scalars, shape.WeightCap = 100_000, fedavg.MaxWeight
	u := &fedavg.Update{Vectors: make([][]int32, 1), Weight: fedavg.MaxWeight}
	for range shape.Scalars {
		u.Vectors[0] = append(u.Vectors[0], r.Int32N(2*fedavg.MaxQ)-fedavg.MaxQ)
		u.Scalars = append(u.Scalars, r.Int64N(1<<44)-1<<43)
	}
	size := len(must(updatecodec.Of(shape).Encode(fedavg.Header{}, u))(t))
	if limit := updatecodec.Plain(shape).Limit(); int64(size) > limit {
		t.Errorf("%d bytes, but the limit is %d", size, limit)
	}
}
