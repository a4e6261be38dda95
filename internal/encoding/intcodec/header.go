// Package intcodec has the parts of an integer-coded update that several packages read and write:
// the header of a payload, packed integers, and the step sizes of the adaptive codec.
// docs/internals/wire.md describes the formats.
package intcodec

import (
	"math"

	"choir.example/internal/encoding/canon"
)

// Header has the fields of fedavg.Header, so each converts to the other.
type Header struct {
	Cluster, Job string
	Round        uint64
	Attempt      uint32
	Node         string
	Plan, Model  [32]byte
}

// WriteHeader writes a header and an update's weight.
func WriteHeader(w *canon.Writer, h Header, weight int64) {
	w.String(h.Cluster)
	w.String(h.Job)
	w.Uint(h.Round)
	w.Uint(uint64(h.Attempt))
	w.String(h.Node)
	w.Fixed(h.Plan[:])
	w.Fixed(h.Model[:])
	w.Int(weight)
}

// ReadHeader reads what WriteHeader wrote.
func ReadHeader(r *canon.Reader) (h Header, weight int64) {
	h.Cluster, h.Job, h.Round = r.String(), r.String(), r.Uint()
	attempt := r.Uint()
	if attempt > math.MaxUint32 {
		r.Fail("attempt %d does not fit 32 bits", attempt)
	}
	h.Attempt, h.Node = uint32(attempt), r.String()
	copy(h.Plan[:], r.Fixed(32))
	copy(h.Model[:], r.Fixed(32))
	return h, r.Int()
}
