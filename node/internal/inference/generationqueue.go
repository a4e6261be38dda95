package inference

import (
	"fmt"
	"sync"
	"time"
)

const (
	maxGenerations = 8 // running or waiting, for all models together

	// OpenAI's clients retry only twice. The lower bound keeps them from spending both retries
	// before the pace of a burst is known. They do not accept a wait of several minutes.
	minRetryAfter = 5 * time.Second
	maxRetryAfter = time.Minute
)

// generationQueue counts the texts that are being generated or waiting for a trainer, and measures
// how fast they leave. The zero value is an empty queue.
type generationQueue struct {
	mu     sync.Mutex // guards all fields
	length int
	since  time.Time     // when the oldest text got its turn
	pace   time.Duration // how long the last text's turn took
}

// queueFullError rejects a generation, and tells the client when to retry.
type queueFullError struct{ retryAfter time.Duration }

func (queueFullError) Error() string {
	return fmt.Sprintf("%d texts are already being generated or waiting; retry later",
		maxGenerations)
}

// enter takes a place, which the caller must give up with leave. If there is none, it estimates
// when half of the places will be free: several rejected clients then fit in, and the trainer has
// not yet run out of work.
func (q *generationQueue) enter(now time.Time) error {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.length == maxGenerations {
		wait := max(q.pace, now.Sub(q.since)) * maxGenerations / 2
		return newRequestError(failedBusy,
			queueFullError{min(max(wait, minRetryAfter), maxRetryAfter)})
	}
	if q.length == 0 {
		q.since = now
	}
	q.length++
	return nil
}

func (q *generationQueue) leave(now time.Time) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.length--
	q.pace = now.Sub(q.since)
	q.since = now
}
