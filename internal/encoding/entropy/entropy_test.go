package entropy

import (
	"bytes"
	"math"
	"math/rand/v2"
	"slices"
	"testing"

	"choir.example/internal/testutil/tier"
)

// roundTrip checks all of the package's guarantees for one vector, and returns its encoding.
func roundTrip[T int32 | int64](t *testing.T, v []T) []byte {
	t.Helper()
	b := Append([]byte("before"), v)[len("before"):]
	if len(b) > MaxEncodedLen[T](len(v)) || len(b) != Size(v) {
		t.Fatalf("%d bytes, but Size is %d and Bound %d", len(b), Size(v), MaxEncodedLen[T](len(v)))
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

// mixed returns a random vector whose density, bit width and tails are also random.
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
	tier.Long.Require(t)
	roundTrip(t, []int32{math.MinInt32, math.MaxInt32, 0, -1, 1})
	roundTrip(t, []int64{math.MinInt64, math.MaxInt64, 0, -1, 1})
	roundTrip(t, []int64{1 << maxCodeBits, 1 << maxCodeBits, 1<<maxCodeBits + 1})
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

// This is the example in proto/wire.md. Bits are listed in the order in which they are
// written, starting with the lowest bit of each byte.
//
//	02                 two values are non-zero
//	10 01 011 11       runs 3 and 1, in the Rice code with k = 1
//	1 01               signs follow: plus, minus
//	10 1 1 01          magnitudes minus one, 0 and 1, in the Rice code with k = 0
func TestExample(t *testing.T) {
	if got := roundTrip(t, []int32{0, 0, 0, 1, 0, -2, 0}); string(got) != "\x02\xe9\xdb\x02" {
		t.Errorf("written as %x", got)
	}
}

func TestPiecesAreTheWhole(t *testing.T) {
	r := rand.New(rand.NewPCG(3, 4))
	v := slices.Concat(mixed(r), make([]int64, 2*Block), mixed(r), mixed(r), mixed(r))
	var b []byte
	for piece := range slices.Chunk(v, Block) {
		b = Append(b, piece)
	}
	if !bytes.Equal(b, roundTrip(t, v)) {
		t.Fatal("the pieces are written as other bytes")
	}
	for piece := range slices.Chunk(v, 2*Block) {
		got, window := make([]int64, len(piece)), b[:min(len(b), MaxEncodedLen[int64](len(piece)))]
		rest, err := Decode(got, window)
		if err != nil || !slices.Equal(got, piece) {
			t.Fatalf("a piece comes back as other integers: %v", err)
		}
		b = b[len(window)-len(rest):]
	}
}

// Random integers need at most 0.6 bits more than their width, and at most 0.1 more for widths of 5
// bits and above.
func TestNoiseTakesLittleMoreThanItsWidth(t *testing.T) {
	r, v := rand.New(rand.NewPCG(5, 6)), make([]int64, 4*Block)
	for width := 1; width <= 64; width++ {
		for i := range v {
			v[i] = int64(r.Uint64()) >> (64 - width)
		}
		more := 8*float64(Size(v))/float64(len(v)) - float64(width)
		if more > .6 || width >= 5 && more > .1 {
			t.Errorf("%d bits: %.3f more", width, more)
		}
	}
	if n := Size(make([]int32, 100*Block)); n != 100 {
		t.Errorf("100 blocks of zeros take %d bytes", n)
	}
}

func TestDecodeRefuses(t *testing.T) {
	// block encodes a block of n positive integers.
	block := func(n byte, runs, values func(*writer)) []byte {
		w := writer{buf: append([]byte{n}, make([]byte, 9000)...), offset: 1}
		runs(&w)
		w.writeBits(0, 1)
		values(&w)
		return w.close()
	}
	list := func(u ...uint64) func(*writer) {
		return func(w *writer) { w.list(u, make([]uint64, Block)) }
	}
	raw := func(code uint64, numbers ...uint64) func(*writer) {
		return func(w *writer) {
			w.writeBits(code, 2)
			for _, n := range numbers {
				w.unary(n)
			}
			w.writeBits(0, maxBitsPerCall)
		}
	}
	nested := func(n uint64, runs ...uint64) func(*writer) {
		return func(w *writer) {
			w.writeBits(sparse|n<<2, 2+3)
			list(runs...)(w)
			list(make([]uint64, n)...)(w)
		}
	}
	zeros := list(make([]uint64, 18)...)
	for _, b := range [][]byte{block(1, list(19), list(1<<31-2)), block(18, zeros, nested(1, 17))} {
		if _, err := Decode(make([]int32, 20), b); err != nil {
			t.Fatalf("%x: %v", b, err)
		}
	}
	for name, b := range map[string][]byte{
		"nothing":                     nil,
		"more than the block has":     block(21, zeros, zeros),
		"a run beyond the block":      block(1, list(20), list(0)),
		"a huge run":                  block(2, list(1, 1<<63-1), list(0, 0)),
		"beyond 32 bits":              block(1, list(0), list(1<<31-1)),
		"a large Rice parameter":      block(1, list(0), raw(rice, maxCodeBits+1, 0)),
		"a long gamma code":           block(1, list(0), raw(gamma, 0, 64)),
		"longer than the bound":       block(1, list(0), raw(rice, 0, 60_000)),
		"a short sparse list":         block(1, list(0), nested(1, 0)),
		"a crowded sparse list":       block(18, zeros, nested(7, make([]uint64, 7)...)),
		"a run beyond a sparse list":  block(18, zeros, nested(1, 18)),
		"bits after the last integer": []byte("\x02\xe9\xdb\x82"),
	} {
		if _, err := Decode(make([]int32, 20), b); err == nil {
			t.Errorf("%s: accepted", name)
		}
	}
}

func TestDecodeAllocatesNothing(t *testing.T) {
	v := slices.Repeat([]int32{0, 0, 1, -1, 1, 70}, Block)
	b := Append(nil, v)
	if n := testing.AllocsPerRun(5, func() { _, _ = Decode(v, b) }); n > 0 {
		t.Errorf("%v allocations", n)
	}
}

func TestClass(t *testing.T) {
	classes := map[int]bool{}
	for n := range 1 << 16 {
		c := PaddedSize(n)
		if c < n || c > n+max(31, n/8) || PaddedSize(c) != c || n > 0 && c < PaddedSize(n-1) {
			t.Fatalf("%d bytes are padded to %d", n, c)
		}
		if n > 1<<15 {
			classes[c] = true
		}
	}
	if len(classes) != 8 {
		t.Errorf("%d classes in an octave", len(classes))
	}
}

func TestFixedWidthsComeBack(t *testing.T) {
	r := rand.New(rand.NewPCG(7, 8))
	for width := 1; width <= 32; width++ {
		v := []int32{-1 << (width - 1), 1<<(width-1) - 1}
		for range r.IntN(50) {
			v = append(v, int32(r.Uint32())>>(32-width))
		}
		b, got := AppendFixed(nil, v, width), make([]int32, len(v))
		if err := DecodeFixed(got, b, width); err != nil || !slices.Equal(got, v) ||
			Width(v) != width || len(b) != FixedSize(len(v), width) {
			t.Errorf("%d bits: %v comes back as %v: %v", width, v, got, err)
		}
		if DecodeFixed(got, b[:len(b)-1], width) == nil || DecodeFixed(got, append(b, 0), width) == nil {
			t.Errorf("%d bits: other lengths are accepted", width)
		}
	}
}

// Any input that Decode accepts gives a vector that survives a round trip and decodes identically
// as int32 and int64.
func FuzzDecode(f *testing.F) {
	r := rand.New(rand.NewPCG(9, 10))
	for range 30 {
		v := mixed(r)
		v = v[:min(len(v), 200)]
		f.Add(Append(nil, v), uint16(len(v)))
	}
	f.Fuzz(func(t *testing.T, b []byte, length uint16) {
		wide, narrow := make([]int64, length%(2*Block)), make([]int32, length%(2*Block))
		_, wideErr := Decode(wide, b)
		if wideErr == nil {
			roundTrip(t, wide)
		}
		same := func(a int64, b int32) bool { return a == int64(b) }
		if _, err := Decode(narrow, b); err == nil &&
			(wideErr != nil || !slices.EqualFunc(wide, narrow, same)) {
			t.Errorf("the types differ: %v", wideErr)
		}
	})
}

func TestWidthSeesValuesBetweenZeros(t *testing.T) {
	for _, at := range []int{0, 1023, 1024, 3000} {
		v := make([]int32, 3001)
		v[at] = 1 << 20
		if got := Width(v); got != 22 {
			t.Errorf("a value at %d: width %d, want 22", at, got)
		}
	}
}
