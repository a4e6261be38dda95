package disk

import (
	"log/slog"
	"sync"
	"sync/atomic"
	"time"
)

// errorLogInterval is the minimum interval between log lines for the same error. Raft retries a
// failed write immediately, which would otherwise flood the log.
const errorLogInterval = 10 * time.Second

// RateLimitedError returns a function that logs an error with the given message, at most once per
// errorLogInterval.
func RateLimitedError(log *slog.Logger, text string) func(error) {
	var last atomic.Int64 // time of the last log line, in Unix nanoseconds
	return func(err error) {
		now := time.Now().UnixNano()
		if before := last.Load(); now-before >= int64(errorLogInterval) && last.CompareAndSwap(before, now) {
			log.Error(text, "error", err)
		}
	}
}

// warningLogInterval is the minimum interval between log lines for the same warning.
const warningLogInterval = time.Minute

// RateLimitedWarning returns a function that logs a warning at most once a minute, with the number
// of warnings skipped since the last one.
func RateLimitedWarning(log *slog.Logger, text string) func(error) {
	var mu sync.Mutex // guards `last` and `kept`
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
