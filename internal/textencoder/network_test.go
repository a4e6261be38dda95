package textencoder

import (
	"math"
	"math/rand/v2"
	"runtime"
	"slices"
	"testing"

	"choir.example/internal/kernel"
)

// unplaced returns a random int8 network of one block, without position information for its tokens.
func unplaced(d *encoderConfig) *network {
	rng := rand.New(rand.NewPCG(3, 3))
	floats := func(n int) []float32 {
		x := make([]float32, n)
		for i := range x {
			x[i] = float32(rng.NormFloat64()) / 2
		}
		return x
	}
	layer := func(k, n int) dense {
		ints, scales := quantiseRows(floats(n*k), k, kernel.QuantiseNarrow)
		packed := make([]int32, kernel.PackedInt8(n, k))
		kernel.PackInt8(packed, ints, n, k)
		return dense{Int8Layer: kernel.Int8Layer{Inputs: k, Outputs: n, Packed: packed, Scales: scales,
			Bias: floats(n), Narrow: true}}
	}
	all := norm{floats(d.Dim), floats(d.Dim)}
	return &network{words: embeddingTable{floats: floats(d.IDs * d.Dim)}, norm: all,
		positions: make([]float32, d.Tokens*d.Dim),
		blocks: []block{{layer(d.Dim, 3*d.Dim), layer(d.Dim, d.Dim), layer(d.Dim, d.Inner),
			layer(d.Inner, d.Dim), all, all}}}
}

// Without positions, a token's vector depends only on the proportions of the text's tokens. A text
// that repeats over several chunks therefore has the same vectors as its beginning.
func TestChunksAndPaddingChangeNoVector(t *testing.T) {
	d := &encoderConfig{IDs: 5, Dim: 18, Inner: 37, Heads: 3, Tokens: 511, Epsilon: 1e-5}
	n, s, ids := unplaced(d), &scratch{}, []int32{0, 1, 2, 3, 4, 1, 1}
	want := slices.Clone(n.run(d, ids, s))
	for _, times := range []int{8, 10, 73, 2} {
		for i, got := range n.run(d, slices.Repeat(ids, times), s) {
			if !(math.Abs(float64(got-want[i%len(want)])) < 1e-4) {
				t.Fatalf("%d times: value %d is %v, want %v", times, i, got, want[i%len(want)])
			}
		}
	}
}

func TestScratchBytesAreWhatTheLongestTextTakes(t *testing.T) {
	d := &encoderConfig{IDs: 1, Dim: 384, Inner: 1536, Heads: 12, Tokens: 512, Epsilon: 1e-5}
	n, ids := unplaced(d), make([]int32, d.Tokens)
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	n.run(d, ids, &scratch{})
	runtime.ReadMemStats(&after)
	got, want := int64(after.TotalAlloc-before.TotalAlloc), scratchBytes(d, d.Tokens)
	if got < want || got > want+want/50 || want > 4<<20 {
		t.Errorf("it allocates %d bytes, and says %d; want the same, and at most 4 MiB", got, want)
	}
}
