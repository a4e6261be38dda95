package rounds

import (
	"fmt"
	"strings"
	"testing"

	"choir.example/coordinator/state"
	"choir.example/internal/protocol"
	"choir.example/internal/reasons"
	"choir.example/model"
)

func TestCommandsGetOnlyCausesThatTheLogAccepts(t *testing.T) {
	diverged := abandonReason(abandon(fmt.Errorf("step: %w", model.ErrDiverged)))
	long := reasons.New(reasons.NoTable, strings.Repeat("ä", state.MaxReason))
	for _, c := range []struct {
		speaks uint32
		reason *reasons.Reason
		want   reasons.Code
	}{
		{protocol.V5, diverged, reasons.StepDiverged},
		{protocol.V4, diverged, ""},
		{protocol.V5, long, ""},
	} {
		text, cause := encodeReason(&state.State{Protocol: c.speaks}, c.reason)
		if cause.GetCode() != string(c.want) || (cause == nil) != (c.want == "") || text == "" ||
			len(text) > state.MaxReason {
			t.Errorf("protocol %d: %.40q of %d bytes, cause %v", c.speaks, text, len(text), cause)
		}
	}
}
