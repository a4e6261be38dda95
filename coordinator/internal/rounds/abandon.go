package rounds

import (
	"errors"
	"strings"

	"choir.example/coordinator/state"
)

// abandonError carries the reason for ending a round without a result.
type abandonError struct{ reason string }

func (e *abandonError) Error() string { return "abandon: " + e.reason }

// abandonReason returns the recorded reason for a round that err ended. It cuts the text to the
// log's limit, as a refused reason would leave the round open.
func abandonReason(err error) string {
	text := err.Error()
	var a *abandonError
	if errors.As(err, &a) {
		text = a.reason
	}
	return strings.ToValidUTF8(text[:min(len(text), state.MaxReason)], "")
}

// excusedError abandons an attempt that does not count as failed; see choirv1.AbandonRound.
type excusedError struct {
	*abandonError
	waits, skip, wrapped bool
}

func (e *excusedError) Unwrap() error { return e.abandonError }
