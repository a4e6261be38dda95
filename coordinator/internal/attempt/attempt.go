// Package attempt defines ID, which identifies one attempt at one round of a job. Unlike the
// protobuf message choirv1.RoundKey, an ID can be used as a map key. The packages `presence`,
// `intake` and `rounds` use it that way.
package attempt

import (
	"choir.example/internal/state"
	choirv1 "choir.example/proto/choir/v1"
)

// ID identifies one attempt at one round of a job.
type ID struct {
	Job    string
	Round  uint64
	Number uint32
}

// Of converts a RoundKey to an ID. It returns the zero ID for a nil key.
func Of(k *choirv1.RoundKey) ID { return ID{k.GetJob(), k.GetRound(), k.GetAttempt()} }

// Key converts the ID to its protobuf form.
func (id ID) Key() *choirv1.RoundKey {
	return &choirv1.RoundKey{Job: id.Job, Round: id.Round, Attempt: id.Number}
}

// In looks up the attempt in the state s. It returns nil if s has no such attempt.
func (id ID) In(s *state.State) *state.Round { return s.Jobs[id.Job].Find(id.Round, id.Number) }
