package demo

import (
	"testing"
	"time"
)

func TestSlowPeriodAffectsAllVariantsAlike(t *testing.T) {
	for _, slowUntil := range []time.Duration{0, 10 * time.Millisecond, 30 * time.Millisecond} {
		var now time.Duration
		taking := func(d time.Duration) timedCall {
			return func(int) {
				if now < slowUntil {
					now += d
				}
				now += d
			}
		}
		got := timeCalls(func() time.Duration { return now },
			[]timedCall{taking(time.Microsecond), taking(3 * time.Microsecond)})
		if got[0].P50 < 1 || got[1].P50 != 3*got[0].P50 {
			t.Errorf("at half speed for %v: latencies %v, want a ratio of 3", slowUntil, got)
		}
	}
}
