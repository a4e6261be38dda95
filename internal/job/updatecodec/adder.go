package updatecodec

import (
	"errors"
	"io"

	"choir.example/fedavg"
)

// Adder reads the payloads of one round on a coordinator, and adds them up. It reads them as
// streams of a known size, and never holds their vectors. It is safe for concurrent use.
type Adder interface {
	// Limit is the most bytes that a payload has.
	Limit() int64
	// Scan reads and checks somebody else's payload. The result has at least the header and the
	// weight. It comes with an error if the payload can be read, but must not enter a sum.
	Scan(r io.Reader, size int64) (*fedavg.Payload, error)
	// NewSum returns an empty sum.
	NewSum() Sum
	// SumBytes is the memory that a sum takes.
	SumBytes() int
	// Group returns a node's group, or -1. A sum holds updates of one group.
	Group(node string) int
}

// Sum adds up payloads exactly, in any order. It is not for concurrent use. After an error it may
// hold a part of what was being added, and must be cleared.
type Sum interface {
	// AddFrom is Adder.Scan that also adds the payload.
	AddFrom(r io.Reader, size int64) (*fedavg.Payload, error)
	// Merge adds another sum of the same round and group.
	Merge(o Sum) error
	// MergeFrom adds what such a sum wrote.
	MergeFrom(r io.Reader, size int64) error
	// WriteTo writes the canonical encoding, which Digest identifies.
	WriteTo(w io.Writer) (int64, error)
	// Clear empties the sum, and keeps its memory.
	Clear()
	Weight() int64
	Count() int64
}

// Digest returns the digest of a sum's encoding, and its size in bytes.
func Digest(s Sum) (digest [32]byte, size int64) {
	h := fedavg.SumHash()
	size, _ = s.WriteTo(h) // a hash takes everything
	return [32]byte(h.Sum(nil)), size
}

var errMixedSums = errors.New("plain and masked updates do not add up")

// Plain returns the adder of a round without masks. All nodes are in group 0.
func Plain(shape fedavg.Shape) Adder { return plainAdder{shape} }

// IsPlain reports whether Plain made an adder.
func IsPlain(a Adder) bool {
	_, is := a.(plainAdder)
	return is
}

type plainAdder struct{ shape fedavg.Shape }

func (a plainAdder) NewSum() Sum    { return &plainSum{fedavg.NewSum(a.shape), a.shape} }
func (a plainAdder) SumBytes() int  { return 8 * (a.shape.Scalars + int(coordinates(a.shape))) }
func (plainAdder) Group(string) int { return 0 }

// Limit has room for the header and for the histograms of evaluations. At worst a sparse vector has
// a run for each coordinate, and half as many values.
func (a plainAdder) Limit() int64 {
	s, width := a.shape, int64(4)
	if s.Sparse || s.Coded {
		width = 6
	}
	n := 60<<10 + int64(s.Scalars)*9 + int64(s.Evaluations)*(20<<10) + width*coordinates(s)
	if s.Coded {
		n += n / 4 // scalars take up to 10 bytes, and padding adds an eighth
	}
	return n
}

func (a plainAdder) Scan(r io.Reader, size int64) (*fedavg.Payload, error) {
	return a.shape.Scan(r, size)
}

// PlainSum returns what a sum without masks holds, and nil for a masked one.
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
	rest.Vectors = nil
	*s.sum = *fedavg.NewSum(rest)
	s.sum.Vectors = vectors
}
