package state

import (
	"fmt"

	"choir.example/internal/protocol"
	"choir.example/internal/reasons"
	"choir.example/internal/reasons/reasonpb"

	"google.golang.org/protobuf/proto"
)

// Replaying the log must reproduce every text that Apply stores. So Apply uses only codes with a
// frozen sentence, and the plain texts that it passes to them must not be reworded either.

// MaxReason is the maximum length of the reason for an end, in bytes.
const MaxReason = 4096

// Why returns the job's stored reason with its code, or nil if it has none.
func (j *Job) Why() *reasons.Reason {
	if j.Cause == nil {
		return reasons.Decode(j.Reason)
	}
	return &reasons.Reason{Code: j.Cause.Code, Args: j.Cause.Args, Text: j.Reason}
}

// setReason replaces a job's reason. nil clears it.
func (t *transition) setReason(j *Job, r *reasons.Reason) {
	j.Reason, j.Cause = r.Sentence(), nil
	if r != nil && protocol.ReasonCodes.In(t.Speaks()) {
		j.Cause = &reasons.Reason{Code: r.Code, Args: r.Args}
	}
}

// checkReason bounds the reason of a command. It accepts any code, so that the result does not
// depend on the codes that a program knows.
func checkReason(c reasonpb.Message) error {
	if size := proto.Size(c.GetCause()); size > MaxReason {
		return fmt.Errorf("%w: cause of %d bytes, want at most %d", ErrFormat, size, MaxReason)
	}
	return checkText("reason", c.GetReason(), MaxReason)
}
