package inference

import (
	"errors"
	"testing"
	"time"
)

func TestRetryAfterFollowsThePaceOfTheQueue(t *testing.T) {
	var q generationQueue
	at := func(second int64) time.Time { return time.Unix(second, 0) }
	wantWait := func(second int64, want time.Duration) {
		t.Helper()
		for q.length < maxGenerations {
			if err := q.enter(at(second)); err != nil {
				t.Fatal(err)
			}
		}
		if full, _ := errors.AsType[queueFullError](q.enter(at(second))); full.retryAfter != want {
			t.Errorf("at second %d: retry after %v, want %v", second, full.retryAfter, want)
		}
	}
	wantWait(0, minRetryAfter)
	wantWait(5, 20*time.Second) // the first text is still running
	q.leave(at(7))
	wantWait(8, 28*time.Second)
	wantWait(100, maxRetryAfter)
	for i := range int64(maxGenerations) {
		q.leave(at(100 + 2*i))
	}
	wantWait(1000, 8*time.Second) // the idle time does not count
}
