package encoding

import (
	"errors"

	"choir.example/fedavg"
	"choir.example/privacy/secagg"
)

// Adder reads the payloads of one round on a coordinator, and adds them up. It is safe for
// concurrent use.
type Adder interface {
	// Limit is the most bytes that a payload has.
	Limit() int64
	// Decode reads somebody else's payload, in no more memory than the round needs.
	Decode(payload []byte) (*Payload, error)
	// Check refuses a decoded payload that must not enter a sum.
	Check(p *Payload) error
	// NewSum returns an empty sum.
	NewSum() Sum
	// DecodeSum reads what a sum of this round encoded.
	DecodeSum(b []byte) (Sum, error)
	// Group returns a node's group, or -1. A sum holds updates of one group.
	Group(node string) int
}

// Payload is a decoded payload. Of a masked update it shows only the weight.
type Payload struct {
	fedavg.Payload
	masked []byte      // as secagg encodes an input
	input  *secagg.Sum // the same, after Check
}

// Sum adds up checked payloads exactly, in any order. It is not for concurrent use, and is
// unchanged after an error.
type Sum interface {
	Add(p *Payload) error
	// Sub subtracts a payload that was added.
	Sub(p *Payload) error
	// Merge adds another sum of the same round and group.
	Merge(o Sum) error
	// Encode returns the canonical encoding, which fedavg.DigestOf identifies.
	Encode() []byte
	Weight() int64
	Count() int64
	// Size is the memory that the sum takes, in bytes.
	Size() int
}

var errMixed = errors.New("plain and masked updates do not add up")

// Plain returns the adder of a round without masks. All nodes are in group 0.
func Plain(shape fedavg.Shape) Adder { return plain{shape} }

type plain struct{ shape fedavg.Shape }

func (a plain) Check(p *Payload) error { return p.Check(a.shape) }
func (a plain) NewSum() Sum            { return plainSum{fedavg.NewSum(a.shape)} }
func (plain) Group(string) int         { return 0 }

// Limit has room for the header and for the histograms of evaluations. At worst a sparse vector has
// a run for each coordinate, and half as many values.
func (a plain) Limit() int64 {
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

func (a plain) Decode(payload []byte) (*Payload, error) {
	p, err := a.shape.Decode(payload)
	if err != nil {
		return nil, err
	}
	return &Payload{Payload: *p}, nil
}

func (a plain) DecodeSum(b []byte) (Sum, error) {
	sum, err := fedavg.DecodeSum(b)
	if err != nil {
		return nil, err
	}
	if err := fedavg.NewSum(a.shape).Merge(sum); err != nil { // not the round's shape
		return nil, err
	}
	return plainSum{sum}, nil
}

// PlainSum returns what a sum without masks holds, and nil for a masked one.
func PlainSum(s Sum) *fedavg.Sum {
	p, _ := s.(plainSum)
	return p.sum
}

type plainSum struct{ sum *fedavg.Sum }

func (s plainSum) Add(p *Payload) error { return s.sum.Add(&p.Update) }
func (s plainSum) Sub(p *Payload) error { return s.sum.Sub(&p.Update) }
func (s plainSum) Encode() []byte       { return s.sum.Encode() }
func (s plainSum) Weight() int64        { return s.sum.Weight }
func (s plainSum) Count() int64         { return s.sum.Count }

func (s plainSum) Merge(o Sum) error {
	if other := PlainSum(o); other != nil {
		return s.sum.Merge(other)
	}
	return errMixed
}

func (s plainSum) Size() int {
	size := 8 * len(s.sum.Scalars)
	for _, v := range s.sum.Vectors {
		size += 8 * len(v)
	}
	return size
}
