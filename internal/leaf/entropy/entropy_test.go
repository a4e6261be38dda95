package entropy

import (
	"bytes"
	"math"
	"math/rand/v2"
	"slices"
	"testing"
)

// roundTrip checks everything that the package promises of one vector, and returns its encoding.
func roundTrip[T int32 | int64](t *testing.T, v []T) []byte {
	t.Helper()
	b := Append([]byte("before"), v)[len("before"):]
	if len(b) > Bound[T](len(v)) || len(b) != Size(v) {
		t.Fatalf("%d bytes, but Size is %d and Bound %d", len(b), Size(v), Bound[T](len(v)))
	}
	for _, after := range []string{"", "\xff\xff\xff\xff\xff\xff\xff\xff\xff"} {
		got := slices.Repeat([]T{7}, len(v))
		rest, err := Decode(got, append(b, after...))
		if err != nil || string(rest) != after || !slices.Equal(got, v) {
			t.Fatalf("%d integers come back as others, with %d bytes left: %v", len(v), len(rest), err)
		}
	}
	if len(v) > 0 {
		if _, err := Decode(make([]T, len(v)), b[:len(b)-1]); err == nil {
			t.Fatal("a truncated vector was accepted")
		}
	}
	return b
}

// mixed draws a vector whose density, width and tails are themselves drawn.
func mixed(r *rand.Rand) []int64 {
	v := make([]int64, []int{r.IntN(40), r.IntN(3 * Block), Block}[r.IntN(3)])
	density, width, kind := math.Pow(1.1*r.Float64(), 2), 1+r.IntN(64), r.IntN(5)
	for i := range v {
		if r.Float64() > density {
			continue
		}
		x := int64(r.Uint64()) >> (64 - width)
		switch {
		case kind == 0:
			x >>= r.IntN(width)
		case kind == 1:
			x = int64(r.ExpFloat64() * float64(uint64(1)<<min(width-1, 55)))
		case kind == 2 && r.IntN(200) > 0:
			x >>= min(width-1, 9)
		case kind == 3 && r.IntN(5) > 0:
			x = 1
		}
		v[i] = x
	}
	return v
}

func TestVectorsComeBack(t *testing.T) {
	roundTrip(t, []int32{math.MinInt32, math.MaxInt32, 0, -1, 1})
	roundTrip(t, []int64{math.MinInt64, math.MaxInt64, 0, -1, 1})
	roundTrip(t, []int64{1 << widest, 1 << widest, 1<<widest + 1})
	r := rand.New(rand.NewPCG(1, 2))
	for range 2000 {
		v := mixed(r)
		roundTrip(t, v)
		narrow := make([]int32, len(v))
		for i := range v {
			narrow[i] = int32(v[i])
			v[i] = int64(narrow[i])
		}
		if !bytes.Equal(roundTrip(t, narrow), Append(nil, v)) {
			t.Fatal("the encoding depends on the type")
		}
	}
}
