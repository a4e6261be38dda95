package disk

import (
	"log/slog"
	"sync"
	"sync/atomic"
	"time"
)

// errorLogInterval is the least time between two equal errors in the log, as raft retries a failed
// write at once.
const errorLogInterval = 10 * time.Second

// RateLimitedError returns a function that logs an error, at most once in errorLogInterval.
func RateLimitedError(log *slog.Logger, text string) func(error) {
	var last atomic.Int64 // Unix nanoseconds
	return func(err error) {
		now := time.Now().UnixNano()
		if before := last.Load(); now-before >= int64(errorLogInterval) && last.CompareAndSwap(before, now) {
			log.Error(text, "error", err)
		}
	}
}

// warningLogInterval is the least time between two equal warnings about blobs.
const warningLogInterval = time.Minute

// RateLimitedWarning returns a function that logs a warning at most once a minute, with the number
// of warnings skipped since the last one.
func RateLimitedWarning(log *slog.Logger, text string) func(error) {
	var mu sync.Mutex // guards last and kept
	var last time.Time
	kept := 0
	return func(err error) {
		mu.Lock()
		defer mu.Unlock()
		if now := time.Now(); last.IsZero() || now.Sub(last) >= warningLogInterval {
			log.Warn(text, "error", err, "more", kept)
			last, kept = now, 0
			return
		}
		kept++
	}
}
