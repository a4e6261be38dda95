// Package updatecodec encodes updates as bytes on a node, and adds them up on the coordinators. It
// handles everything that a node sends in a round: statistics, deltas, counts and evaluations. It
// works on integer vectors and does not depend on layers or labels. For secure aggregation, it gets
// the range of each evaluation result from the job's prediction task.
//
//	payload, err := updatecodec.Of(shape).Encode(header, u) // on a node, unmasked
//	pending, err := round.NewPending(u, seed)               // masked, before the node has a group
//	payload, err := pending.Encode(header, session, sharers)
//
// Coordinators add up payloads with an Adder, which produces a fedavg.Sum. Plain returns an Adder
// for unmasked payloads. Round.Masked returns an Adder for masked payloads, which also unmasks
// their sum. Round.Unmasked computes a bit-identical sum without any masking.
//
// With the adaptive codec, masked vectors are rotated and quantised. Round.NextSteps chooses the
// quantisation step sizes.
package updatecodec

import (
	"choir.example/fedavg"
)

// Encoding encodes updates for rounds that do not use secure aggregation. The round's settings (a
// fedavg.Shape) select the format. Values are stored as whole bytes, bit-packed or entropy-coded,
// and vectors are dense or sparse. An Encoding is safe for concurrent use.
type Encoding struct {
	shape fedavg.Shape
}

// Of returns the encoding of a round's updates.
func Of(shape fedavg.Shape) Encoding { return Encoding{shape} }

// Encode returns the payload that a node signs. It returns an error for an update that the
// coordinators would reject.
func (e Encoding) Encode(h fedavg.Header, u *fedavg.Update) ([]byte, error) {
	p := &fedavg.Payload{Header: h, Update: *u}
	p.Sparse, p.Bits, p.Coded = e.shape.Sparse, e.shape.Bits, e.shape.Coded
	if err := checkExceptTiles(&p.Update, e.shape); err != nil {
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

// checkExceptTiles validates a node's own update. It spares decoding the tiles that the node has
// just encoded.
func checkExceptTiles(u *fedavg.Update, shape fedavg.Shape) error {
	rest := *u
	if shape.Tiles != nil && len(u.Tiles) >= shape.Tiles.Count() {
		rest.Tiles = nil
		shape.Tiles = nil
	}
	return rest.Check(shape)
}
