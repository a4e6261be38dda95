package updatecodec

import (
	"errors"
	"io"

	"choir.example/fedavg"
	"choir.example/internal/tiles"
)

// Adder reads and sums the payloads of one round on a coordinator. It reads each payload as a
// stream of known size and never holds its vectors in memory. It is safe for concurrent use.
type Adder interface {
	// Limit returns the maximum size of a payload in bytes.
	Limit() int64
	// Scan reads and validates an untrusted payload. The result has at least the header and the
	// weight. If the payload is readable but must not be added to a sum, Scan returns both the
	// result and an error.
	Scan(r io.Reader, size int64) (*fedavg.Payload, error)
	// NewSum returns an empty sum.
	NewSum() Sum
	// SumBytes returns the memory that one sum uses, in bytes.
	SumBytes() int
	// Group returns a node's group, or -1 if it has none. A sum holds updates from only one group.
	Group(node string) int
}

// Sum adds up payloads exactly, in any order. It is not safe for concurrent use. After an error it
// may contain part of a payload, and must be cleared.
type Sum interface {
	// AddFrom is like Adder.Scan but also adds the payload to the sum.
	AddFrom(r io.Reader, size int64) (*fedavg.Payload, error)
	// Merge adds another sum of the same round and group.
	Merge(o Sum) error
	// MergeFrom is like Merge but reads the other sum in the encoding of WriteTo.
	MergeFrom(r io.Reader, size int64) error
	// WriteTo writes the canonical encoding, which Digest hashes.
	WriteTo(w io.Writer) (int64, error)
	// Clear resets the sum to empty and keeps its allocated memory.
	Clear()
	Weight() int64
	Count() int64
}

// Digest returns the digest of a sum's encoding, and its size in bytes.
func Digest(s Sum) (digest [32]byte, size int64) {
	h := fedavg.SumHash()
	size, _ = s.WriteTo(h) // writing to a hash cannot fail
	return [32]byte(h.Sum(nil)), size
}

var errMixedSums = errors.New("cannot add masked and unmasked updates")

// Plain returns the Adder for a round without secure aggregation. All nodes are in group 0.
func Plain(shape fedavg.Shape) Adder { return plainAdder{shape} }

// IsPlain reports whether a was created by Plain.
func IsPlain(a Adder) bool {
	_, is := a.(plainAdder)
	return is
}

type plainAdder struct{ shape fedavg.Shape }

func (a plainAdder) NewSum() Sum    { return &plainSum{fedavg.NewSum(a.shape), a.shape} }
func (plainAdder) Group(string) int { return 0 }

func (a plainAdder) SumBytes() int {
	n := a.shape.Scalars + int(coordinates(a.shape))
	if p := a.shape.Tiles; p != nil {
		n += p.Vectors() * p.Len()
	}
	return 8 * n
}

// Limit implements Adder. It includes space for the header and for the histograms of evaluations. A
// sparse vector is encoded as alternating runs of zeros and non-zero values. Limit assumes the
// worst case for such a vector, in which every second coordinate is zero.
func (a plainAdder) Limit() int64 {
	s, width := a.shape, int64(4)
	if s.Sparse || s.Coded {
		width = 6
	}
	n := 60<<10 + int64(s.Scalars)*9 + int64(s.Evaluations)*(20<<10) + width*coordinates(s)
	if s.Tiles != nil {
		for i := range s.Tiles.Count() {
			n += int64(tiles.MaxChunk(s.Tiles.Tile(i)))
		}
	}
	if s.Coded {
		// An entropy-coded payload can be larger: each scalar takes up to 10 bytes, and padding
		// adds up to an eighth of the size.
		n += n / 4
	}
	return n
}

func (a plainAdder) Scan(r io.Reader, size int64) (*fedavg.Payload, error) {
	return a.shape.Scan(r, size)
}

// PlainSum returns the contents of an unmasked sum. It returns nil for a masked sum.
func PlainSum(s Sum) *fedavg.Sum {
	if p, ok := s.(*plainSum); ok {
		return p.sum
	}
	return nil
}

type plainSum struct {
	sum   *fedavg.Sum
	shape fedavg.Shape
}

func (s *plainSum) AddFrom(r io.Reader, size int64) (*fedavg.Payload, error) {
	return s.sum.AddFrom(s.shape, r, size)
}

func (s *plainSum) MergeFrom(r io.Reader, size int64) error { return s.sum.MergeFrom(r, size) }
func (s *plainSum) WriteTo(w io.Writer) (int64, error)      { return s.sum.WriteTo(w) }
func (s *plainSum) Weight() int64                           { return s.sum.Weight }
func (s *plainSum) Count() int64                            { return s.sum.Count }

func (s *plainSum) Merge(o Sum) error {
	if other := PlainSum(o); other != nil {
		return s.sum.Merge(other)
	}
	return errMixedSums
}

func (s *plainSum) Clear() {
	vectors, rest := s.sum.Vectors, s.shape
	for _, v := range vectors {
		clear(v)
	}
	tiled := s.sum.Tiles
	if tiled != nil {
		tiled.Clear()
	}
	rest.Vectors = nil
	rest.Tiles = nil
	*s.sum = *fedavg.NewSum(rest)
	s.sum.Tiles = tiled
	s.sum.Vectors = vectors
}
