package fedavg

import (
	"math/rand/v2"
	"runtime"
	"testing"

	"choir.example/internal/encoding/codec"
	"choir.example/internal/kernel"
)

// BenchmarkAggregate measures how many bytes of input one core aggregates per second. The input is
// 100 deltas of a million parameters each, and the rules tolerate 20 Byzantine nodes. The "stream"
// case shows the limit set by memory bandwidth: it reads and writes as much memory as the "mean"
// case, with almost no computation.
func BenchmarkAggregate(b *testing.B) {
	const clients, size, f = 100, 1_000_000, 20
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1))
	deltas, vectors := aggregateInput(clients, size)
	run := func(name string, step func(b *testing.B)) {
		b.Run(name+"/100x1M", func(b *testing.B) {
			for b.Loop() {
				step(b)
			}
			b.ReportMetric(4*clients*size*float64(b.N)/b.Elapsed().Seconds()/1e9, "GB/s")
		})
	}
	sums := make([]float32, 2*size) // the same size as a million int64 values
	run("stream", func(b *testing.B) {
		for _, d := range deltas {
			const block = 1 << 14
			for from := 0; from < size; from += block {
				to := min(from+block, size)
				kernel.MaxAbs(d[from:to])
				kernel.Scale(sums[2*from:2*to], 1)
			}
		}
	})
	run("mean", func(b *testing.B) {
		sum := &Sum{Vectors: [][]int64{make([]int64, size)}}
		for _, q := range vectors {
			if err := sum.Add(&Update{Vectors: [][]int32{q}, Weight: 3}); err != nil {
				b.Fatal(err)
			}
		}
	})
	for _, r := range []struct {
		name string
		rule Rule
	}{
		{"median", CoordinateMedian{f}}, {"trimmed", trimmedMean{f}}, {"krum", krum{f}},
		{"multikrum", multiKrum{F: f}},
		{"bulyan", bulyan{f}}, {"geomedian", geometricMedian{F: f, Smoothing: 1}},
		{"clipping", centredClipping{F: f}}, {"normbound", normBound{F: f}}, {"fltrust", flTrust{}},
	} {
		out, last := make([]float64, size), make([]float64, size)
		run(r.name, func(b *testing.B) {
			clear(out)
			if err := r.rule.Combine(&Combination{Vectors: vectors, Out: out, Last: last,
				Trusted: vectors[0]}); err != nil {
				b.Fatal(err)
			}
		})
	}
}

// aggregateInput returns one delta per client, both as floats and as quantised integers.
func aggregateInput(clients, size int) (deltas [][]float32, vectors [][]int32) {
	rng := rand.New(rand.NewPCG(1, 1))
	for range clients {
		delta, q := make([]float32, size), make([]int32, size)
		for i := range delta {
			delta[i] = float32(rng.NormFloat64()) / 16
		}
		if _, err := (codec.Grid{Range: 4}).Quantise(delta, q); err != nil {
			panic(err)
		}
		deltas, vectors = append(deltas, delta), append(vectors, q)
	}
	return deltas, vectors
}
