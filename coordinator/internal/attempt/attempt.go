// Package attempt names one attempt at one round of a job. Packages presence, intake and rounds
// use that name as a map key, which the message choirv1.RoundKey cannot be.
package attempt

import (
	"choir.example/coordinator/state"
	choirv1 "choir.example/proto/choir/v1"
)

// ID names one attempt at one round of a job.
type ID struct {
	Job    string
	Round  uint64
	Number uint32
}

// Of returns the attempt that a key names. A nil key names the zero ID.
func Of(k *choirv1.RoundKey) ID { return ID{k.GetJob(), k.GetRound(), k.GetAttempt()} }

// Key returns the attempt's name on the wire.
func (id ID) Key() *choirv1.RoundKey {
	return &choirv1.RoundKey{Job: id.Job, Round: id.Round, Attempt: id.Number}
}

// In returns the attempt as a state has it, or nil.
func (id ID) In(s *state.State) *state.Round { return s.Jobs[id.Job].Find(id.Round, id.Number) }
