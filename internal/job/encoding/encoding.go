// Package encoding is the seam between updates and bytes. It carries integer vectors from a node to
// the coordinators, and adds them up there. It knows no layers and no labels. Everything that
// leaves a node in a round passes it: statistics, deltas, counts and evaluations.
//
//	payload, err := encoding.Of(shape).Encode(header, u) // a node, without masks
//	held, err := round.Hold(u, seed)                     // with masks, before it has a group
//	payload, err := held.Encode(header, session, sharers)
//
// Coordinators add up either kind through an Adder: Plain, or Round.Masked, which also unmasks.
// Both end in a fedavg.Sum. Round.Unmasked gives the bits of a masked sum without any masks.
package encoding

import "choir.example/fedavg"

// Encoding writes the updates of a round without masks: every coordinate, or in a sparse shape all
// but the runs of zeros. It is safe for concurrent use.
type Encoding struct{ shape fedavg.Shape }

// Of returns the encoding of a round's updates.
func Of(shape fedavg.Shape) Encoding { return Encoding{shape} }

// Encode returns the payload that a node signs. It refuses what coordinators would refuse.
func (e Encoding) Encode(h fedavg.Header, u *fedavg.Update) ([]byte, error) {
	p := &fedavg.Payload{Header: h, Update: *u}
	p.Sparse = e.shape.Sparse
	if err := p.Check(e.shape); err != nil {
		return nil, err
	}
	return p.Encode(), nil
}

func coordinates(s fedavg.Shape) (n int64) {
	for _, length := range s.Vectors {
		n += int64(length)
	}
	return n
}
