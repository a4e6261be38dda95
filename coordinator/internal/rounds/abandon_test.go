package rounds

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"choir.example/fedavg"
	"choir.example/internal/protocol"
	"choir.example/internal/reasons"
	"choir.example/internal/state"
	"choir.example/model"
)

func TestCommandsGetOnlyCausesThatTheLogAccepts(t *testing.T) {
	diverged := abandonReason(abandon(fmt.Errorf("step: %w", model.ErrDiverged)))
	long := reasons.New(reasons.NoTable, strings.Repeat("ä", state.MaxReason))
	for _, c := range []struct {
		reason *reasons.Reason
		want   reasons.Code
	}{
		{diverged, reasons.StepDiverged},
		{long, ""},
	} {
		text, cause := encodeReason(c.reason)
		if cause.GetCode() != string(c.want) || (cause == nil) != (c.want == "") || text == "" ||
			len(text) > state.MaxReason {
			t.Errorf("%.40q of %d bytes, cause %v", text, len(text), cause)
		}
	}
}

func TestARoundBelowTheFloorIsAbandoned(t *testing.T) {
	withLeaderUnder(t, protocol.Floor-1, "a b", func(t *testing.T, l *testLeader) {
		l.arrive("a b")
		l.diesAfter("OpenRound")
		spec := l.trainingJob(1, fedavg.Settings{})
		spec.Protocol = protocol.Floor - 1
		l.submit(spec)
		l.stop()
		l.start()
		l.adopt(protocol.Floor)
		l.arrive("a b")
		l.lead()
		l.pass(5 * time.Second)
		old := l.job().Rounds[0]
		if old.Phase != state.PhaseAbandoned || !strings.Contains(old.Reason, "upgraded") {
			t.Fatalf("the old attempt is %s: %q", old.Phase, old.Reason)
		}
		l.answer("a b")
		if r := l.job().Closed(1); r == nil || r.Attempt != 2 || r.BelowFloor() {
			t.Errorf("the round closed as %+v", r)
		}
	})
}
