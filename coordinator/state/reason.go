package state

import (
	"fmt"

	"choir.example/internal/protocol"
	"choir.example/internal/reasons"
	"choir.example/internal/reasons/reasonpb"

	"google.golang.org/protobuf/proto"
)

// Replaying the Raft log must reproduce every text that Apply stores. Apply therefore uses only
// reason codes whose sentence is frozen in package reasons, and the literal texts that it passes to
// them must not be reworded either.

// MaxReason is the maximum length, in bytes, of the reason why a job or round ended.
const MaxReason = 4096

// Why returns the job's stored reason with its code, or nil if it has none.
func (j *Job) Why() *reasons.Reason {
	if j.Cause == nil {
		return reasons.Decode(j.Reason)
	}
	return &reasons.Reason{Code: j.Cause.Code, Args: j.Cause.Args, Text: j.Reason}
}

// setReason replaces a job's reason. A nil r clears it.
func (t *transition) setReason(j *Job, r *reasons.Reason) {
	j.Reason, j.Cause = r.Sentence(), nil
	if r != nil && protocol.ReasonCodes.In(t.Speaks()) {
		j.Cause = &reasons.Reason{Code: r.Code, Args: r.Args}
	}
}

// checkReason checks the size of a command's reason. It accepts any reason code, so that the result
// does not depend on which codes this version of choir defines.
func checkReason(c reasonpb.Message) error {
	if size := proto.Size(c.GetCause()); size > MaxReason {
		return fmt.Errorf("%w: the reason's code and arguments have %d bytes, but the limit is %d",
			ErrFormat, size, MaxReason)
	}
	return checkText("reason", c.GetReason(), MaxReason)
}
