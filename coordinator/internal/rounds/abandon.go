package rounds

import (
	"errors"
	"fmt"
	"strings"

	"choir.example/coordinator/state"
	"choir.example/internal/protocol"
	"choir.example/internal/reasons"
	"choir.example/internal/reasons/reasonpb"
	"choir.example/model"
	choirv1 "choir.example/proto/choir/v1"

	"google.golang.org/protobuf/proto"
)

// abandonError carries the reason for ending a round without a result.
type abandonError struct{ reason *reasons.Reason }

// abandon returns an abandonError with the text of err.
func abandon(err error) *abandonError {
	if errors.Is(err, model.ErrDiverged) {
		return &abandonError{reasons.New(reasons.StepDiverged, err)}
	}
	return abandonf("%v", err)
}

// abandonf returns an abandonError with a free-text reason, which has no reason code.
func abandonf(format string, args ...any) *abandonError {
	return &abandonError{reasons.Plain(fmt.Sprintf(format, args...))}
}

func (e *abandonError) Error() string { return "abandon: " + e.reason.String() }

// abandonReason returns the reason to record for a round that failed with err.
func abandonReason(err error) *reasons.Reason {
	if a, ok := errors.AsType[*abandonError](err); ok {
		return a.reason
	}
	return reasons.Plain(err.Error())
}

// encodeReason converts a reason to the Reason (text) and Cause (structured) fields of a command.
// It enforces the Raft log's size limit, because a rejected command would leave the round open. It
// omits Cause if there are older coordinators, because they would halt on reading it.
func encodeReason(s *state.State, r *reasons.Reason) (string, *choirv1.Reason) {
	text, cause := reasonpb.Encode(r)
	if !protocol.ReasonCodes.In(s.Speaks()) || max(len(text), proto.Size(cause)) > state.MaxReason {
		cause = nil
	}
	return strings.ToValidUTF8(text[:min(len(text), state.MaxReason)], ""), cause
}

// uncountedError abandons an attempt without counting it as a failure; see choirv1.AbandonRound.
type uncountedError struct {
	*abandonError
	waits, skip, wrapped bool
}

func (e *uncountedError) Unwrap() error { return e.abandonError }
