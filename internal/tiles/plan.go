// Package tiles rounds, masks and sums a model's update tile by tile. A tile is a run of at most
// 8,192 values of one tensor. It has its own rounding step, so a tensor of small values is never
// rounded as coarsely as one of large values. All work on a tile happens while it is in the
// processor's cache, and tiles are processed on all cores.
//
//	plan := tiles.NewPlan(tensors, 1, true)          // on the leader; nodes get plan.Encode()
//	chunks, err := plan.Round(0, vector, rounding)   // on a node, for an unmasked round
//	err = sum.Add(0, chunks, weight)                 // on a coordinator
//	sum.Mean(i, totalWeight, dst)                    // the mean of tile i
//
// In an unmasked round, each node chooses its own steps, and the Sum is exact however they differ.
// Masks need steps that all nodes share; see [Plan.Hold] and [Lanes]. No value is ever clipped.
//
// Results are bit-identical on every processor, and for any number of cores. proto/wire.md
// describes the formats.
package tiles

import (
	"errors"
	"fmt"
	"math"
	"slices"

	"choir.example/internal/encoding/canon"
	"choir.example/internal/encoding/entropy"
)

// Size is the maximum number of values in a tile.
const Size = 8192

// Limits on a decoded plan.
const (
	maxTensors = 1 << 20
	maxVectors = 16
	// MaxWraps is the number of overflows after which the range of masked sums stops growing.
	MaxWraps = 3
)

// NumberType is the type in which a trainer holds a tensor.
type NumberType uint8

// The number types. Wider ones count as Float32, to which the trainer rounds them.
const (
	Float32 NumberType = iota
	Float16
	BFloat16
)

// Tensor describes one trained tensor of a model.
type Tensor struct {
	Shape []int
	Type  NumberType
	// Values holds the tensor of a user's own model as the round starts; see precisionsOf.
	Values []float32

	wasConstant bool // see Plan.Revised
}

// Tile is a range of values within one tensor.
type Tile struct {
	From, To int
	Exact    bool // the values are never rounded
	fine     bool // see precision
	tensor   int
	number   NumberType
}

// Len returns the number of values in the tile.
func (t Tile) Len() int { return t.To - t.From }

func (t Tile) precision() precision {
	switch {
	case t.Exact:
		return exact
	case t.fine:
		return fine
	}
	return rounded
}

// Plan divides the vectors of an update into tiles. For a masked round, it also determines their
// steps. A Plan is immutable.
//
// Tiles are numbered through all vectors: those of the delta come first.
type Plan struct {
	tiles        []Tile // of one vector
	vectors      int
	own          bool // the model is a user's own, not a built-in network
	compressible bool // see precisionsOf

	rotates bool // masked tiles with a level are compressed
	wraps   int  // number of overflows in the rounds directly before
	// levels holds each tile's expected root mean square in one update, or noLevel. It is nil if no
	// tile has a level.
	levels []int32
	// salt keeps readers of the log from testing a guess of the levels against the plan's digest.
	salt [16]byte
}

// NewPlan returns the plan for updates with the given number of vectors, each of which has the
// shape of the tensors. own is false for a built-in network. Its inputs are standardised, so all
// of its tensors may be rounded.
func NewPlan(tensors []Tensor, vectors int, own bool) *Plan {
	precisions := make([]precision, len(tensors))
	p := &Plan{vectors: vectors, own: own, compressible: true}
	if own {
		precisions, p.compressible = precisionsOf(tensors)
	}
	for i, t := range tensors {
		p.addTensor(t.len(), precisions[i], t.Type)
	}
	return p
}

func (p *Plan) addTensor(length int, precision precision, number NumberType) {
	t := Tile{Exact: precision == exact, fine: precision == fine, number: number}
	if len(p.tiles) > 0 {
		last := p.tiles[len(p.tiles)-1]
		t.To = last.To
		t.tensor = last.tensor + 1
	}
	for end := t.To + length; t.To < end; {
		t.From = t.To
		t.To += min(Size, end-t.From)
		p.tiles = append(p.tiles, t)
	}
}

// Widened returns a copy of the plan without steps, for a round that follows the given number of
// overflows.
func (p *Plan) Widened(wraps int) *Plan {
	return &Plan{tiles: p.tiles, vectors: p.vectors, own: p.own, compressible: p.compressible,
		wraps: min(wraps, MaxWraps)}
}

// Tiles returns the tiles of one vector. The caller must not modify them.
func (p *Plan) Tiles() []Tile { return p.tiles }

// Describes reports whether the plan has the lengths and number types of the given tensors.
func (p *Plan) Describes(tensors []Tensor) bool {
	return slices.EqualFunc(p.tiles, NewPlan(tensors, 1, false).tiles,
		func(a, b Tile) bool { return a.To == b.To && a.number == b.number })
}

// FileTensor is a trained tensor in a model file.
type FileTensor struct {
	Len   int
	Start int // index of its first value in a vector of the plan
}

// TilesOfFile returns the tiles of a model file, which may order its tensors otherwise than the plan.
func (p *Plan) TilesOfFile(tensors []FileTensor) []Tile {
	var file Plan
	for _, t := range tensors {
		i, found := slices.BinarySearchFunc(p.tiles, t.Start,
			func(t Tile, start int) int { return t.From - start })
		precision := rounded
		if found {
			precision = p.tiles[i].precision()
		}
		file.addTensor(t.Len, precision, Float32)
	}
	return file.tiles
}

// Vectors returns the number of vectors in an update.
func (p *Plan) Vectors() int { return p.vectors }

// Count returns the number of tiles in an update.
func (p *Plan) Count() int { return p.vectors * len(p.tiles) }

// Tile returns tile i of an update. Its range refers to its own vector.
func (p *Plan) Tile(i int) Tile { return p.tiles[i%len(p.tiles)] }

// Len returns the number of values in one vector.
func (p *Plan) Len() int {
	if len(p.tiles) == 0 {
		return 0
	}
	return p.tiles[len(p.tiles)-1].To
}

// Rounded returns the number of values in one vector that are not exact.
func (p *Plan) Rounded() (n int) {
	for _, t := range p.tiles {
		if !t.Exact {
			n += t.Len()
		}
	}
	return n
}

// IsCompressible reports whether the model has tiles that tolerate compression.
func (p *Plan) IsCompressible() bool { return p.compressible && p.Rounded() > 0 }

// Rotates reports whether the plan compresses masked tiles.
func (p *Plan) Rotates() bool { return p.rotates }

const planVersion = 1

// Encode returns the plan's encoding.
func (p *Plan) Encode() []byte {
	var w canon.Writer
	w.Uint(planVersion)
	w.Uint(uint64(p.vectors))
	w.Bool(p.own)
	w.Bool(p.compressible)
	w.Bool(p.rotates)
	w.Uint(uint64(p.wraps))
	tensors := p.tensors()
	w.Uint(uint64(len(tensors)))
	for _, t := range tensors {
		w.Uint(uint64(t[len(t)-1].To - t[0].From))
		w.Uint(uint64(t[0].precision()))
		w.Uint(uint64(t[0].number))
	}
	if p.levels == nil {
		return w.Buf
	}
	w.Fixed(p.salt[:])
	changes := slices.Clone(p.levels) // neighbours have like levels
	for i := 1; i < len(changes); i++ {
		changes[i] -= p.levels[i-1]
	}
	return entropy.Append(w.Buf, changes)
}

// tensors returns the tiles of each tensor of one vector.
func (p *Plan) tensors() (all [][]Tile) {
	from := 0
	for i, t := range p.tiles {
		if i+1 == len(p.tiles) || p.tiles[i+1].tensor != t.tensor {
			all = append(all, p.tiles[from:i+1])
			from = i + 1
		}
	}
	return all
}

// DecodePlan decodes and validates the result of Plan.Encode.
func DecodePlan(b []byte) (*Plan, error) {
	r := canon.NewReader(b)
	version := r.Uint()
	vectors := r.Uint()
	p := &Plan{vectors: int(vectors), own: r.Bool(), compressible: r.Bool(), rotates: r.Bool()}
	wraps := r.Uint()
	p.wraps = int(wraps)
	tensors := r.Len(3)
	if version != planVersion || vectors < 1 || vectors > maxVectors || wraps > MaxWraps ||
		tensors < 1 || tensors > maxTensors {
		return nil, errors.New("decode tile plan: the header is invalid or of an unknown version")
	}
	for range tensors {
		length := r.Uint()
		kind := r.Uint()
		number := r.Uint()
		if length < 1 || length > uint64(math.MaxInt32-p.Len()) || kind > uint64(fine) ||
			number > uint64(BFloat16) {
			return nil, errors.New("decode tile plan: a tensor is invalid")
		}
		p.addTensor(int(length), precision(kind), NumberType(number))
	}
	if r.More() {
		copy(p.salt[:], r.Next(len(p.salt)))
		p.levels = make([]int32, p.Count())
		if rest, err := entropy.Decode(p.levels, r.Next(r.Left())); err != nil || len(rest) > 0 {
			r.Fail("the steps are corrupt")
		}
	}
	for i := range p.levels {
		if i > 0 {
			p.levels[i] += p.levels[i-1]
		}
		if p.levels[i] < noLevel || p.levels[i] > maxLevel {
			r.Fail("a step is out of range")
		}
	}
	if err := r.Close(); err != nil {
		return nil, fmt.Errorf("decode tile plan: %w", err)
	}
	return p, nil
}
