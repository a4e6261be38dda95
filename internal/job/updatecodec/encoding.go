// Package updatecodec turns updates into bytes. It carries integer vectors from a node to the
// coordinators, and adds them up there. Everything that leaves a node in a round passes it:
// statistics, deltas, counts and evaluations. It knows no layers. Masks need a range for each
// number of an evaluation, so it asks the job's task for those ranges; it never reads a label.
//
//	payload, err := updatecodec.Of(shape).Encode(header, u) // a node, without masks
//	pending, err := round.NewPending(u, seed)               // with masks, before it has a group
//	payload, err := pending.Encode(header, session, sharers)
//
// Coordinators add up either kind through an Adder: Plain, or Round.Masked, which also unmasks.
// Both end in a fedavg.Sum. Round.Unmasked gives the bits of a masked sum without any masks.
// With the adaptive codec, masked vectors are rotated and rounded; Round.NextSteps gives the steps.
package updatecodec

import (
	"choir.example/fedavg"
	"choir.example/internal/protocol"
)

// Encoding writes the updates of a round without masks, as its shape says: in whole bytes or in
// the grid's bits, with or without the runs of zeros, or entropy-coded. It is safe for concurrent
// use.
type Encoding struct {
	shape fedavg.Shape
	bits  int // that coordinates are packed at; 0 for whole bytes
}

// Of returns the encoding of a round's updates.
func Of(shape fedavg.Shape) Encoding { return Encoding{shape, shape.Bits} }

// ForProtocol returns the encoding for coordinators that speak a version of the protocol.
func (e Encoding) ForProtocol(version uint32) Encoding {
	if !protocol.UpdateCodec.In(version) {
		e.bits = 0
	}
	return e
}

// Encode returns the payload that a node signs. It refuses what coordinators would refuse.
func (e Encoding) Encode(h fedavg.Header, u *fedavg.Update) ([]byte, error) {
	p := &fedavg.Payload{Header: h, Update: *u}
	p.Sparse, p.Bits, p.Coded = e.shape.Sparse, e.bits, e.shape.Coded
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
