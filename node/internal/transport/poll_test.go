package transport

import (
	"testing"
	"testing/synctest"
	"time"

	"choir.example/node/internal/fedtest"
	choirv1 "choir.example/proto/choir/v1"
)

func TestAnUnchangedReportIsRepeatedNowAndThen(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		p, polls := newTestFederation(t, "test"), &fedtest.PollRecorder{}
		p.Coordinator("c1", polls.Service())
		c, reports := p.client("c1"), 0
		for end := time.Now().Add(2*reportResendInterval + time.Minute); time.Now().Before(end); {
			fedtest.Must(c.Poll(t.Context(),
				&choirv1.PollRequest{WaitMs: 20_000, Report: &choirv1.NodeReport{Version: "4"}}))
			if polls.Last().Report != nil {
				reports++
			}
		}
		if reports != 3 {
			t.Errorf("%d of %d polls have the report", reports, len(polls.All()))
		}
	})
}

func TestAConditionIsSentWhenItChangesAndHourly(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p, polls := newTestFederation(t, "test"), &fedtest.PollRecorder{}
		p.Coordinator("c1", polls.Service())
		c, sent, start := p.client("c1"), 0, time.Now()
		for time.Since(start) < conditionResendInterval+30*time.Minute {
			fedtest.Must(c.Poll(t.Context(), &choirv1.PollRequest{WaitMs: 30_000,
				Condition: &choirv1.Condition{DiskLow: time.Since(start) > 10*time.Minute}}))
			if polls.Last().Condition != nil {
				sent++
			}
		}
		if sent != 3 {
			t.Errorf("%d of %d polls have the condition", sent, len(polls.All()))
		}
	})
}
