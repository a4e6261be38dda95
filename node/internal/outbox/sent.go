package outbox

import (
	"encoding/json"
	"time"
)

// Sent is an update that left this machine.
type Sent struct {
	Job     string    `json:"job"`     // its name
	Round   uint64    `json:"round"`   // of the job; 0 is the statistics round
	Attempt uint32    `json:"attempt"` // at the round, from 1
	Kind    string    `json:"kind"`    // statistics, train, evaluate or query
	Time    time.Time `json:"time"`    // just before the first byte was sent
	Bytes   int       `json:"bytes"`   // of the sealed envelope
	// digest of the signed update in hex, as in receipts and records
	Update string `json:"update"`
	// plain: coordinators can read this node's update; masked: only a sum that has it
	Policy string `json:"policy"`
	// of a masked update: the number of nodes that masked together, and the fewest updates in a sum
	// that can be unmasked; 0 if the node restarted before it sent the update
	Among     int `json:"among,omitempty"`
	Threshold int `json:"threshold,omitempty"`
	// likewise: the node's largest possible share of that sum, colluders left out
	Share     float64 `json:"share,omitempty"`
	Mechanism string  `json:"mechanism"` // added noise: none or gaussian
	// L2 norm to which the update was clipped; 0: not clipped
	Clip    float64 `json:"clip"`
	Outcome string  `json:"outcome"` // one of the constants below
	// position of the receipt or refusal in the coordinators' log
	Index  uint64 `json:"index"`
	Reason string `json:"reason,omitempty"` // of a refusal, or why it is uncounted

	Question string `json:"question,omitempty"` // of a query, in words
}

// Outcomes of sent updates.
const (
	OutcomePending = "pending"
	OutcomeCounted = "counted"
	OutcomeRefused = "refused"
	// A masked update with a receipt is received until its round ends. It is then counted, or
	// uncounted if its group or its attempt failed.
	OutcomeReceived  = "received"
	OutcomeUncounted = "uncounted"
)

func (s *Sent) line() []byte {
	b, err := json.Marshal(s)
	if err != nil {
		panic(err) // a struct of strings and numbers always encodes
	}
	return append(b, '\n')
}

// Protection is how an update is protected. See the fields of Sent.
type Protection struct {
	Noise            string
	Clip             float64
	Masked           bool
	Among, Threshold int
	Share            float64
	Question         string
}
