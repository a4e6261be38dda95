// Package encoding is the seam between updates and bytes. An encoding carries integer vectors from
// a node to the coordinators, and adds them up there. It knows no layers and no labels.
//
// Everything that leaves a node in a round passes Encode: statistics, deltas, counts and
// evaluations. A new encoding is a type and a case in Of.
package encoding

import "choir.example/fedavg"

// Encoding carries the updates of one round. It is safe for concurrent use.
type Encoding interface {
	// Encode returns the payload that a node signs. It refuses what coordinators would refuse.
	Encode(h fedavg.Header, u *fedavg.Update) ([]byte, error)
	// Limit is the most bytes that a payload has.
	Limit() int64
	// Decode reads somebody else's payload, in no more memory than the round needs.
	Decode(payload []byte) (*fedavg.Payload, error)
	// Check refuses a decoded update that must not enter a sum.
	Check(u *fedavg.Update) error
	// NewSum returns an empty sum, which takes checked updates in any order.
	NewSum() *fedavg.Sum
}

// Of returns the encoding of a round's updates.
func Of(shape fedavg.Shape) Encoding {
	if shape.Sparse {
		return sparse{dense{shape}}
	}
	return dense{shape}
}

// dense sends every coordinate, at the least width in bytes that holds all of a vector.
type dense struct{ shape fedavg.Shape }

func (d dense) Encode(h fedavg.Header, u *fedavg.Update) ([]byte, error) {
	p := &fedavg.Payload{Header: h, Update: *u}
	p.Sparse = d.shape.Sparse
	if err := d.Check(&p.Update); err != nil {
		return nil, err
	}
	return p.Encode(), nil
}

// Limit has room for the header and for the histograms of evaluations.
func (d dense) Limit() int64 {
	return 60<<10 + int64(d.shape.Scalars)*9 + int64(d.shape.Evaluations)*(20<<10) +
		4*coordinates(d.shape)
}

func coordinates(s fedavg.Shape) (n int64) {
	for _, length := range s.Vectors {
		n += int64(length)
	}
	return n
}

func (d dense) Decode(payload []byte) (*fedavg.Payload, error) { return d.shape.Decode(payload) }
func (d dense) Check(u *fedavg.Update) error                   { return u.Check(d.shape) }
func (d dense) NewSum() *fedavg.Sum                            { return fedavg.NewSum(d.shape) }

// sparse leaves out runs of zeros. It reads dense payloads, too.
type sparse struct{ dense }

// Limit allows for the worst: a run for each coordinate, and half as many values.
func (s sparse) Limit() int64 { return s.dense.Limit() + 2*coordinates(s.shape) }
