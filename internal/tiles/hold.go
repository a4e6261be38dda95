package tiles

import (
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"math"
	"slices"

	"choir.example/internal/encoding/raw"
	"choir.example/internal/kernel"
	"choir.example/internal/platform/parallel"

	"github.com/cespare/xxhash/v2"
)

// Hold prepares an update for a masked round. Its values cannot be rounded yet, because the steps
// depend on the weights in the node's group. Hold takes over the vectors' Values and overwrites
// them. The error is a *RangeError.
//
// The result has one chunk of unrounded values per tile, then the secret key for rounding them,
// and then the encoded plan. It never leaves the node.
func (p *Plan) Hold(vectors []Vector, seed uint64) ([][]byte, error) {
	key := p.secretKey(vectors, seed)
	inherited := p.inheritedSpacings(vectors)
	held := make([][]byte, p.Count(), p.Count()+2)
	err := parallel.For(p.Count(), &scratches, func(i int, s *scratch) (err error) {
		t := p.Tile(i)
		v := vectors[i/len(p.tiles)]
		if p.isRotated(i) {
			values := v.Values[t.From:t.To]
			_, err = v.delta(t, values)
			held[i] = raw.Bytes(values)
			return err
		}
		s.random.Seed(seedOf(key, forNoise, i))
		held[i], err = s.holdWithNoise(t, v, inherited[i])
		return err
	})
	return append(held, key[:], p.Encode()), err
}

// secretKey derives the key for an update's noise and rounding from the update itself.
//
// The key must be secret. If a node's values are far below the step, the random numbers determine
// which of them are not rounded to zero. A coordinator that knew them could find values of the sum
// that come from a single node. The key must also be reproducible, so that equal updates give
// equal models.
//
// A fast hash condenses each quarter of a tile. It need not resist collisions, because it only has
// to keep the values' unpredictability.
func (p *Plan) secretKey(vectors []Vector, seed uint64) [32]byte {
	const parts = 4
	le := binary.LittleEndian
	condensed := make([]byte, 8*parts*p.Count())
	_ = parallel.For(p.Count(), &scratches, func(i int, _ *scratch) error {
		t := p.Tile(i)
		values := vectors[i/len(p.tiles)].Values[t.From:t.To]
		for k := range parts {
			part := values[k*len(values)/parts : (k+1)*len(values)/parts]
			le.PutUint64(condensed[8*(parts*i+k):], xxhash.Sum64(raw.Bytes(part)))
		}
		return nil
	})
	return sha256.Sum256(slices.Concat(le.AppendUint64([]byte("choir/tiles/v1"), seed), condensed))
}

// holdWithNoise returns the values of a tile that is not rotated. It adds uniform noise of one
// spacing of the trainer's number type to each value that changed.
//
// Trained values lie on a public lattice, and the nodes' weights are public too. If the step is
// finer than the lattice, a weighted sum without noise could be solved for each node's value.
func (s *scratch) holdWithNoise(t Tile, v Vector, minSpacing float64) ([]byte, error) {
	x := s.doubles[:t.Len()]
	if err := v.exactDelta(t, x); err != nil {
		return nil, err
	}
	values := v.Values[t.From:t.To]
	scale := math.Abs(v.scale(t))
	for k, value := range values {
		if x[k] == 0 {
			continue
		}
		width := max(spacing(value, t.number)*scale, minSpacing)
		x[k] += float64((fineUnit(s.random.Uint64()) - 0.5) * width)
	}
	if !t.Exact {
		for k := range values {
			values[k] = float32(x[k])
		}
		return raw.Bytes(values), nil
	}
	b := make([]byte, 0, 8*len(x))
	for _, value := range x {
		b = binary.LittleEndian.AppendUint64(b, math.Float64bits(value))
	}
	return b, nil
}

// inheritedSpacings returns the lattice's spacing in each tile of a strategy's extra vectors, and 0
// for the tiles of the delta. A strategy computes these vectors from the trained values, so they
// inherit that lattice, stretched by about the ratio of their magnitude to the delta's.
func (p *Plan) inheritedSpacings(vectors []Vector) []float64 {
	spacings := make([]float64, p.Count())
	first := len(p.tiles)
	_ = parallel.For(p.Count()-first, &scratches, func(i int, s *scratch) error {
		t := p.Tile(i)
		top, err := vectors[0].delta(t, s.floats[:t.Len()])
		if err == nil && top > 0 { // Hold reports an error
			trained := kernel.MaxAbs(vectors[0].Values[t.From:t.To])
			extra := kernel.MaxAbs(vectors[1+i/first].Values[t.From:t.To])
			spacings[first+i] = min(spacing(trained, t.number)/top, 1) * float64(extra)
		}
		return nil
	})
	return spacings
}

// spacing returns the distance from x to the next number of the given type.
func spacing(x float32, number NumberType) float64 {
	exponent := max(int(math.Float32bits(x)>>23&0xff), 1) - 127
	switch number {
	case Float16:
		exponent = max(exponent, -14) - 10
	case BFloat16:
		exponent -= 7
	default:
		exponent -= 23
	}
	return math.Float64frombits(uint64(exponent+1023) << 52)
}

// Held is an update that waits for its masks.
type Held struct {
	chunks [][]byte
	Key    [32]byte // secret; see Plan.secretKey
}

// ReadHeld validates the result of Hold. It does not copy the values.
func (p *Plan) ReadHeld(chunks [][]byte) (*Held, error) {
	if len(chunks) != p.Count()+2 || len(chunks[p.Count()]) != 32 {
		return nil, errors.New("the update's tiles were not prepared for masking")
	}
	for i, chunk := range chunks[:p.Count()] {
		t := p.Tile(i)
		width := 4
		if t.Exact {
			width = 8
		}
		if len(chunk) != width*t.Len() {
			return nil, errors.New("a tile does not match the model")
		}
	}
	return &Held{chunks, [32]byte(chunks[p.Count()])}, nil
}

// PlanOfHeld returns the plan by which Hold prepared an update.
func PlanOfHeld(chunks [][]byte) (*Plan, error) { return DecodePlan(chunks[len(chunks)-1]) }
