package state

import (
	"fmt"

	"choir.example/internal/protocol"
	"choir.example/internal/reasons"
	"choir.example/internal/reasons/reasonpb"

	"google.golang.org/protobuf/proto"
)

// The Apply function stores explanations in the state, such as why a job failed. Replaying the Raft
// log must reproduce these texts exactly, even in a later version of choir. Apply therefore uses
// only messages with frozen wording from the `reasons` package. Do not reword the string literals
// that Apply inserts into these messages either.

// MaxReason is the maximum length, in bytes, of the reason why a job or round ended.
const MaxReason = 4096

// Why returns the stored explanation of the job's state, as text and as a machine-readable code. It
// returns nil if there is none.
func (j *Job) Why() *reasons.Reason {
	if j.Cause == nil {
		return reasons.Decode(j.Reason)
	}
	return &reasons.Reason{Code: j.Cause.Code, Args: j.Cause.Args, Text: j.Reason}
}

// setReason stores r as the explanation of a job's current state, such as why it failed. A nil r
// clears the explanation.
func (t *transition) setReason(j *Job, r *reasons.Reason) {
	j.Reason, j.Cause = r.Sentence(), nil
	if r != nil && protocol.ReasonCodes.In(t.Speaks()) {
		j.Cause = &reasons.Reason{Code: r.Code, Args: r.Args}
	}
}

// checkReason checks the size of the explanation in a command that ends a job or round. It
// deliberately accepts unknown reason codes, because all versions of choir must accept the same
// commands.
func checkReason(c reasonpb.Message) error {
	if size := proto.Size(c.GetCause()); size > MaxReason {
		return fmt.Errorf("%w: the reason's code and arguments have %d bytes, but the limit is %d",
			ErrFormat, size, MaxReason)
	}
	return checkText("reason", c.GetReason(), MaxReason)
}
