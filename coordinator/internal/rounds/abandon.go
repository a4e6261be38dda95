package rounds

import (
	"errors"
	"fmt"
	"strings"

	"choir.example/internal/reasons"
	"choir.example/internal/reasons/reasonpb"
	"choir.example/internal/state"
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

// encodeReason converts a reason into the two fields that a Raft command has for it: Reason (text)
// and Cause (a code with arguments).
//
// It truncates the text and omits an oversized Cause. Otherwise the command would be rejected, and
// the round that it should end would stay open.
func encodeReason(r *reasons.Reason) (string, *choirv1.Reason) {
	text, cause := reasonpb.Encode(r)
	if max(len(text), proto.Size(cause)) > state.MaxReason {
		cause = nil
	}
	return strings.ToValidUTF8(text[:min(len(text), state.MaxReason)], ""), cause
}

// uncountedError abandons an attempt without counting it towards the job's max_attempts. Its
// boolean fields give the cause; see the fields with the same names in choirv1.AbandonRound.
type uncountedError struct {
	*abandonError
	waits, skip, wrapped bool
}

func (e *uncountedError) Unwrap() error { return e.abandonError }
