package live

import (
	"testing"
	"time"

	"choir.example/node/internal/examples"
)

func TestTheMarkOutlastsAWrongClock(t *testing.T) {
	now := time.Date(2027, 3, 1, 12, 0, 0, 0, time.UTC)
	at := func(days time.Duration) examples.Mark { return examples.EndOf(now.Add(days * day)) }

	h := history{Mark: at(0)}
	h.followClock(now.Add(-10*day), at(-9))
	if h.Mark != at(-9) {
		t.Errorf("while the clock is behind, new rows must count; the mark is %v", h.Mark)
	}
	h.followClock(now, at(0))
	if h.Mark != at(0) {
		t.Errorf("with the clock right again, old rows must not count twice; the mark is %v", h.Mark)
	}

	h = history{Mark: at(400)}
	h.followClock(now, at(0))
	h.followClock(now.Add(day), at(1))
	if h.Mark != at(0) {
		t.Errorf("after a clock that was ahead, the mark is %v", h.Mark)
	}
}
