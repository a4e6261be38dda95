package outbox

import (
	"encoding/json"
	"time"

	"choir.example/internal/protocol"
)

// Sent is the journal entry for an update that left this machine.
type Sent struct {
	Job     string    `json:"job"`     // job name
	Round   uint64    `json:"round"`   // round number; 0 is the statistics round
	Attempt uint32    `json:"attempt"` // attempt number within the round, starting at 1
	Kind    string    `json:"kind"`    // statistics, train, evaluate or query
	Time    time.Time `json:"time"`    // just before the first byte was sent
	Bytes   int       `json:"bytes"`   // size of the encrypted envelope
	// Update is the hex digest of the signed update, as it appears in receipts and audit records.
	Update string `json:"update"`
	// Policy is "plain" if coordinators can read this update, or "masked" if they can read only a
	// sum that includes it.
	Policy string `json:"policy"`
	// `Among` is the number of nodes in a masked update's group. Threshold is the minimum number of
	// updates that the group's sum must contain to be unmasked. Both are 0 if the node restarted
	// before it sent the update.
	Among     int `json:"among,omitempty"`
	Threshold int `json:"threshold,omitempty"`
	// Share is the maximum weight of this node's update, as a fraction of the total weight in the
	// masked sum. The total excludes the weight of colluders. Share is 0 if the update is not
	// masked, or if the node restarted before it sent the update.
	Share     float64 `json:"share,omitempty"`
	Mechanism string  `json:"mechanism"` // added noise: none or gaussian
	// Clip is the L2 norm to which the update was clipped. 0 means that it was not clipped.
	Clip    float64 `json:"clip"`
	Outcome string  `json:"outcome"` // one of the Outcome constants
	// Index is the position of the receipt or refusal in the coordinators' log.
	Index  uint64 `json:"index"`
	Reason string `json:"reason,omitempty"` // why the update was rejected or not counted

	Question string `json:"question,omitempty"` // for a query, its human-readable description
}

// Outcomes of sent updates.
const (
	OutcomePending = "pending"
	OutcomeCounted = "counted"
	OutcomeRefused = "refused"
	// A masked update has the outcome OutcomeReceived until its round ends, because its receipt
	// does not show whether it is in the round's sum. Afterwards the outcome is OutcomeCounted, or
	// OutcomeUncounted if the node's group or the whole attempt failed.
	OutcomeReceived  = "received"
	OutcomeUncounted = "uncounted"
	// OutcomeUnknown means that the coordinators no longer know whether the update was counted.
	OutcomeUnknown = "unknown"
)

// refusalOutcome returns the outcome of an update that was refused with the given reason.
func refusalOutcome(reason string) string {
	if reason == protocol.RoundTooOld || reason == protocol.JobDeleted {
		return OutcomeUnknown
	}
	return OutcomeRefused
}

// hasRefusal reports whether the last response to the update was a refusal.
func (s *Sent) hasRefusal() bool {
	return s.Outcome == OutcomeRefused || s.Outcome == OutcomeUnknown
}

func (s *Sent) line() []byte {
	b, err := json.Marshal(s)
	if err != nil {
		panic(err) // a struct of strings and numbers always encodes
	}
	return append(b, '\n')
}

// Protection describes how an update is protected. See the corresponding fields of Sent.
type Protection struct {
	Noise            string
	Clip             float64
	Masked           bool
	Among, Threshold int
	Share            float64
	Question         string
}
