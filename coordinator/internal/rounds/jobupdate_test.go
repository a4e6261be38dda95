package rounds

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"choir.example/internal/data/schemas"
	"choir.example/internal/eval/review"
	"choir.example/internal/state"
	choirv1 "choir.example/proto/choir/v1"
)

func TestGuardAJobStandsStillWhileANarrowingUpdateWaits(t *testing.T) {
	withLeader(t, "a b c", func(t *testing.T, l *testLeader) {
		l.arrive("a b c")
		s, j := l.resting(review.Window{})
		j.Update = &state.Update{Spec: j.Spec, Reshapes: true, Narrows: true, Approved: true}
		if why := l.WhyHeldByUpdate(s, j); why != nil {
			t.Errorf("the update waits for nothing, and the job %s", why)
		}
		j.Update.NeedsRegrouping = true
		why := l.WhyHeldByUpdate(s, j).String()
		if !strings.Contains(why, "waits for a regrouping") {
			t.Errorf("the reason is %q", why)
		}
		j.Wakes = 1 // a run is due, but the leader must keep waiting
		ctx, cancel := context.WithTimeout(t.Context(), scheduleCheckInterval/2)
		defer cancel()
		if err := l.awaitNextRun(ctx, 1, j); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("the rest ends: %v", err)
		}
		j.Update.NeedsRegrouping = false
		j.Update.Approved = false
		if why := l.WhyHeldByUpdate(s, j); why != nil {
			t.Errorf("nobody has approved the update, and the job %s", why)
		}
	})
}

// A job update and "job continue" give the same state in either order.
func TestAnUpdateOfThePeriodMovesOnlyAPlannedRun(t *testing.T) {
	withLeader(t, "a b", func(t *testing.T, l *testLeader) {
		now := time.Now().UnixMilli()
		for _, every := range []int64{12 * 3600e3, 48 * 3600e3} {
			s, j := l.resting(review.Window{})
			j.Runs.MayTry, j.Ending.Time, j.Wakes = false, now-1000, now-1000+86400e3
			spec := j.MustSpec()
			spec.EveryMs = uint64(every)
			j.Update = state.UpdateOf(&choirv1.SubmitJob{Spec: spec})
			if at := l.NextRun(s, j); at != j.Ending.Time+every {
				t.Errorf("the next run is %d ms after the last, want %d", at-j.Ending.Time, every)
			}
			j.Wakes = j.Ending.Time // as "job continue" sets it
			if at := l.NextRun(s, j); at != now {
				t.Errorf("every %d ms: the continued run begins in %d ms, want now", every, at-now)
			}
		}
	})
}

func TestAnUpdateBeginsAtOnceAfterARecall(t *testing.T) {
	withLeader(t, "a b", func(t *testing.T, l *testLeader) {
		s, j := l.resting(review.Window{})
		j.Runs.MayTry, j.Update = false, &state.Update{Spec: j.Spec}
		if at := l.updateBegins(s, j); at != j.Wakes {
			t.Errorf("it begins at %d, want the next run at %d", at, j.Wakes)
		}
		s.Releases["m"][0].Recalled = 1
		if at := l.updateBegins(s, j); at != time.Now().UnixMilli() {
			t.Errorf("after a recall it begins at %d, want now", at)
		}
	})
}

func TestAnUpdateCannotChangeTheScaleOfAColumn(t *testing.T) {
	with := func(percent bool) *ParsedJob {
		p := &ParsedJob{}
		p.Schema = &schemas.Schema{Label: "y", Columns: []schemas.Column{
			{Name: "discount", Kind: schemas.Numeric, Percent: percent}, {Name: "y", Kind: schemas.Boolean}}}
		return p
	}
	if err := with(true).checkSameTask(with(true)); err != nil {
		t.Error(err)
	}
	err := with(false).checkSameTask(with(true))
	if err == nil || !strings.Contains(err.Error(), "percent: true in column discount") {
		t.Errorf("the update was accepted, or for another reason: %v", err)
	}
}
