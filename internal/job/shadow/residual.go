package shadow

import (
	"encoding/binary"
	"math"
	"sort"

	"choir.example/internal/encoding/entropy"
	"choir.example/internal/encoding/raw"
	"choir.example/model"
)

// Quantisation step sizes are numbered by an integer, the level. Level 0 is a step size of 1, and
// the size doubles every eight levels.
const (
	minLevel = -100 * 8
	maxLevel = 102 * 8
	// maxMagnitude is the largest allowed magnitude of a parameter. It ensures that the coarsest
	// quantisation step rounds every change to zero. An encoded model difference can therefore
	// always be made small enough for its size limit.
	maxMagnitude = 1 << 100
	// rmsPerStep sets the smallest quantisation step for a model difference. That step is the root
	// mean square of the parameter changes, divided by rmsPerStep. A finer step would cost bytes
	// without any benefit.
	rmsPerStep = 32
)

// stepOf returns the quantisation step of a level. The step has four significant bits.
func stepOf(level int) float32 { return float32(math.Ldexp(float64(8+level&7), level>>3-3)) }

// residual is the exact model minus the nodes' approximate copy (the shadow). Its methods give the
// same results on every processor.
type residual struct {
	shadow, exact []float32
	spans         []span
	rounded       int     // number of parameters that are quantised rather than copied exactly
	steps         []int32 // reusable buffer for up to blockSize quantised values
}

// span is a range of parameters. Those in [from, to) are quantised, and those in [to, end) are
// copied exactly.
type span struct{ from, to, end int }

func newResidual(shadow, exact []byte, copied []model.Range) *residual {
	g := &residual{shadow: raw.Floats(shadow), exact: raw.Floats(exact)}
	at, n := 0, len(g.exact)
	for _, r := range append(copied, model.Range{From: n, To: n}) {
		if at < r.To {
			g.spans, g.rounded = append(g.spans, span{at, r.From, r.To}), g.rounded+r.From-at
		}
		at = r.To
	}
	g.steps = make([]int32, min(blockSize, n))
	return g
}

// difference quantises and encodes the difference between the exact model and the nodes' copy of
// it. It picks a quantisation step that is about as fine as the size limit (Budget) allows.
func (g *residual) difference() (_ []byte, ok bool) {
	rms, ok := g.rms()
	if !ok {
		return nil, false
	}
	budget := Budget(g.rounded)
	level := minLevel + sort.Search(maxLevel-minLevel,
		func(i int) bool { return float64(stepOf(minLevel+i)) >= rms/rmsPerStep })
	level += sort.Search(min(maxLevel-level, 127),
		func(i int) bool { return g.estimate(stepOf(level+i)) <= int64(budget) })
	for range 2 {
		if b, size := g.encode(stepOf(level), budget); size <= budget {
			return b, true
		}
		level = min(level+1, maxLevel)
	}
	// The size was estimated from a sample of the parameters, and the real encoding turned out to
	// be too large. Search for a coarser step by encoding all parameters.
	level += sort.Search(maxLevel-level, func(i int) bool {
		_, size := g.encode(stepOf(level+i), budget)
		return size <= budget
	})
	b, _ := g.encode(stepOf(level), budget)
	return b, true
}

// rms returns the root mean square of the residual. ok is false if a model parameter is NaN or its
// magnitude exceeds maxMagnitude.
func (g *residual) rms() (_ float64, ok bool) {
	sum := 0.0
	for _, s := range g.spans {
		for i, x := range g.exact[s.from:s.to] {
			x, y := float64(x), float64(g.shadow[s.from+i])
			if !(math.Abs(x) <= maxMagnitude && math.Abs(y) <= maxMagnitude) {
				return 0, false
			}
			sum += float64((x - y) * (x - y))
		}
	}
	return math.Sqrt(sum / float64(max(g.rounded, 1))), true
}

// round quantises part of the residual, starting at index `at`. It divides each value by `step`,
// rounds the quotient to the nearest integer, and stores it in `steps`.
func (g *residual) round(steps []int32, at int, step float32) {
	exact, shadow, inverse := g.exact[at:][:len(steps)], g.shadow[at:][:len(steps)], 1/float64(step)
	for i := range steps {
		// The result fits in an int32. The step is at least the root mean square of the changes
		// divided by rmsPerStep. For n parameters, the result is therefore at most rmsPerStep·√n.
		steps[i] = int32(math.RoundToEven(float64((float64(exact[i]) - float64(shadow[i])) * inverse)))
	}
}

// estimate returns the approximate size in bytes of the model difference at the given quantisation
// step. It encodes only evenly spaced samples of the parameters, and extrapolates.
func (g *residual) estimate(step float32) int64 {
	const run = 128
	stride := max(run, g.rounded/(blockSize/run)+1)
	sample, skip := g.steps[:0], 0
	for _, s := range g.spans {
		at := s.from + skip
		for ; at < s.to; at += stride {
			n := min(run, s.to-at, cap(sample)-len(sample))
			g.round(sample[len(sample):][:n], at, step)
			sample = sample[:len(sample)+n]
		}
		skip = at - s.to
	}
	return int64(len(entropy.Append(nil, sample))) * int64(g.rounded) / int64(max(len(sample), 1))
}

// encode returns the encoded model difference at the given quantisation step. It also returns the
// number of bytes that the quantised values take, which excludes values that are copied exactly.
func (g *residual) encode(step float32, budget int) (b []byte, size int) {
	b = append(make([]byte, 0, budget+budget/8), version)
	b = binary.LittleEndian.AppendUint32(b, math.Float32bits(step))
	for _, s := range g.spans {
		b = binary.AppendUvarint(b, uint64(s.to-s.from))
		before := len(b)
		for at := s.from; at < s.to; at += blockSize {
			steps := g.steps[:min(blockSize, s.to-at)]
			g.round(steps, at, step)
			b = entropy.Append(b, steps)
		}
		size += len(b) - before
		b = binary.AppendUvarint(b, uint64(s.end-s.to))
		b = append(b, raw.Bytes(g.exact[s.to:s.end])...)
	}
	return append(b, 0, 0), size
}
