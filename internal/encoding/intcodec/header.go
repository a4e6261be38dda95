// Package intcodec implements the parts of the update encoding that several packages share: the
// payload header, packed integers, and the step sizes of the adaptive codec. See
// proto/wire.md for the formats.
package intcodec

import (
	"math"

	"choir.example/internal/encoding/canon"
	"choir.example/internal/protocol/device"
)

// Header identifies the federation, job, round, attempt and node that an update belongs to. It has
// the same fields as fedavg.Header, so the two types are convertible.
type Header struct {
	Cluster, Job string
	Round        uint64
	Attempt      uint32
	Node         string
	Plan, Model  [32]byte
	Salt         [32]byte // encoded only if Node is a device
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
	if device.IsName(h.Node) {
		w.Fixed(h.Salt[:])
	}
	w.Int(weight)
}

// ReadHeader reads a header and a weight written by WriteHeader.
func ReadHeader(r *canon.Reader) (h Header, weight int64) {
	h.Cluster, h.Job, h.Round = r.String(), r.String(), r.Uint()
	attempt := r.Uint()
	if attempt > math.MaxUint32 {
		r.Fail("attempt number %d does not fit in 32 bits", attempt)
	}
	h.Attempt, h.Node = uint32(attempt), r.String()
	copy(h.Plan[:], r.Fixed(32))
	copy(h.Model[:], r.Fixed(32))
	if device.IsName(h.Node) {
		copy(h.Salt[:], r.Fixed(32))
	}
	return h, r.Int()
}
