package hub

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"regexp"
	"strconv"
	"time"
)

const (
	maxRetries = 5 // of one request
	// of all waits in one Fetch. Hugging Face counts requests in windows of five minutes.
	maxWait = 10 * time.Minute
)

// statusError is an answer that brings no file.
type statusError struct {
	code   int
	header http.Header
}

func (e *statusError) Error() string {
	return fmt.Sprintf("the hub answers %d %s", e.code, http.StatusText(e.code))
}

func (e *statusError) isTemporary() bool {
	return e.code == http.StatusTooManyRequests || e.code >= 500
}

// rateLimitPattern finds the seconds until a limit without remaining requests is reset, as in
// RateLimit: "resolvers";r=0;t=55.
var rateLimitPattern = regexp.MustCompile(`;\s*r=0\s*;\s*t=(\d+)`)

// retryAfter returns how long the hub asks its clients to wait. It is not positive if it does not
// ask.
func (e *statusError) retryAfter() time.Duration {
	after := e.header.Get("Retry-After")
	match := rateLimitPattern.FindStringSubmatch(e.header.Get("RateLimit"))
	if after == "" && match != nil {
		after = match[1]
	}
	if date, err := http.ParseTime(after); err == nil {
		return time.Until(date).Truncate(time.Second) + time.Second
	}
	seconds, _ := strconv.ParseUint(after, 10, 32) // 0 for no number, the largest for too large a one
	return time.Duration(seconds) * time.Second
}

// retry repeats a request while the hub is busy. It waits as long as the hub asks, and at least 1,
// 2, 4, 8 and 16 seconds.
func (m *cachedModel) retry(ctx context.Context, request func() error) error {
	for retries := 0; ; retries++ {
		err := request()
		status, responded := errors.AsType[*statusError](err)
		if !responded || !status.isTemporary() || retries == maxRetries {
			return err
		}
		wait := max(status.retryAfter(), time.Second<<retries)
		if wait > maxWait-m.waited {
			return fmt.Errorf("%w; try again in %v", err, wait)
		}
		m.waited += wait
		if err := m.Wait(ctx, wait, status); err != nil {
			return err
		}
	}
}
