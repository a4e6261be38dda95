package tiles

import (
	"encoding/binary"
	"errors"
	"math"
	"sync"

	"choir.example/internal/kernel"
	"choir.example/internal/platform/parallel"
)

// Accumulator sums deltas that are never sent, as in an experiment. Its Sum is that of Plan.Round
// without compression and Sum.Add, but it encodes only the exact tiles. The plan must have one
// vector. The Add methods are safe for concurrent use.
type Accumulator struct {
	Sum     *Sum
	Plan    *Plan
	Rounded []int // indexes of the tiles that are not exact

	locks []sync.Mutex // one for each tile of Sum
}

// NewAccumulator returns an empty Accumulator.
func NewAccumulator(p *Plan) *Accumulator {
	a := &Accumulator{Sum: p.NewSum(), Plan: p, locks: make([]sync.Mutex, p.Count())}
	for i, t := range p.tiles {
		if !t.Exact {
			a.Rounded = append(a.Rounded, i)
		}
	}
	return a
}

// Delta is the difference between a trained model and Base.
type Delta struct {
	Base []float32
	// Read writes the trained values from the given index on to dst. It is called concurrently.
	Read   func(at int, dst []float32) error
	Weight int64
	// If OnlyExact is true, the other tiles arrive as part of AddSummed.
	OnlyExact bool
}

// Add adds a delta, and returns the sizes that its chunks would have. The error comes from d.Read,
// or is a *RangeError.
func (a *Accumulator) Add(d Delta) (sizes []int, _ error) {
	sizes = make([]int, a.Plan.Count())
	return sizes, parallel.For(len(sizes), &scratches, func(i int, s *scratch) (err error) {
		t := a.Plan.tiles[i]
		if d.OnlyExact && !t.Exact {
			sizes[i] = packedSize(t, minSummedExponent)
			return nil
		}
		v := Vector{Values: s.floats[:t.Len()], Base: d.Base[t.From:t.To]}
		if err := d.Read(t.From, v.Values); err != nil {
			return err
		}
		if t.Exact {
			sizes[i], err = a.addExact(i, v, uint64(d.Weight), s)
		} else {
			sizes[i], err = a.addRounded(i, v, uint64(d.Weight), s)
		}
		if outside, ok := errors.AsType[*RangeError](err); ok {
			outside.Index += t.From
		}
		return err
	})
}

// addExact adds tile i. v holds only that tile.
func (a *Accumulator) addExact(i int, v Vector, weight uint64, s *scratch) (size int, err error) {
	t := Tile{To: len(v.Values)}
	s.bytes, err = s.appendExact(binary.AppendUvarint(s.bytes[:0], uint64(t.Len())), t, v)
	if err != nil {
		return 0, err
	}
	d, err := s.decode(s.bytes)
	if err != nil {
		return 0, err
	}
	a.locks[i].Lock()
	defer a.locks[i].Unlock()
	a.Sum.totals[i].addExact(d.mantissas, d.exponents, weight)
	return len(s.bytes), nil
}

// addRounded adds tile i. v holds only that tile, whose values it overwrites.
func (a *Accumulator) addRounded(i int, v Vector, weight uint64, s *scratch) (size int, _ error) {
	t := Tile{To: len(v.Values)}
	top, err := v.delta(t, v.Values)
	if err != nil {
		return 0, err
	}
	exponent := max(exponentAbove(top)-PackedBits, finestExponent)
	if top > 0 {
		q := s.ints[:t.Len()]
		kernel.ToFixed(q, v.Values, math.Ldexp(1, -exponent), 1<<PackedBits)
		a.locks[i].Lock()
		defer a.locks[i].Unlock()
		addInts(&a.Sum.totals[i], q, 1<<PackedBits, weight, exponent)
	}
	return packedSize(t, exponent), nil
}

// packedSize returns the size of a chunk of the kind chunkPacked.
func packedSize(t Tile, exponent int) int {
	var buffer [2 * binary.MaxVarintLen64]byte
	head := binary.AppendUvarint(buffer[:0], uint64(t.Len()))
	head = binary.AppendVarint(append(head, chunkPacked), int64(exponent))
	return len(head) + 1 + packedBytes*t.Len()
}

// Limits on the tiles that a trainer sums. All of these exponents take one byte in a chunk.
const (
	minSummedExponent = -64
	maxSummedExponent = rangeExponent - PackedBits
	summedBits        = 53
)

// AddSummed adds a trainer's weighted sums of the tiles from Rounded[first] on. The sum of each
// is integers times 2^exponent. It calls read, concurrently, to get the integers of the k-th.
func (a *Accumulator) AddSummed(
	first int, exponents []float32, read func(k int, dst []int64) error,
) error {
	return parallel.For(len(exponents), &scratches, func(k int, s *scratch) error {
		i := a.Rounded[first+k]
		q := s.longs[:a.Plan.tiles[i].Len()]
		if err := read(k, q); err != nil {
			return err
		}
		var union uint64
		for _, x := range q {
			union |= magnitude(x)
		}
		exponent := int(exponents[k])
		if union>>summedBits != 0 || float32(exponent) != exponents[k] ||
			exponent < minSummedExponent || exponent > maxSummedExponent {
			return errChunk
		}
		a.locks[i].Lock()
		defer a.locks[i].Unlock()
		addInts(&a.Sum.totals[i], q, union, 1, exponent)
		return nil
	})
}
