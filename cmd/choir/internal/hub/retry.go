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
	maxRetries = 5 // maximum number of retries of one request
	// maxWait limits the total time that one Fetch waits between retries. Hugging Face applies its
	// rate limits in five-minute windows.
	maxWait = 10 * time.Minute
)

// statusError is an HTTP response with an unexpected status code.
type statusError struct {
	code   int
	header http.Header
}

func (e *statusError) Error() string {
	return fmt.Sprintf("the hub returned %d %s", e.code, http.StatusText(e.code))
}

func (e *statusError) isTemporary() bool {
	return e.code == http.StatusTooManyRequests || e.code >= 500
}

// rateLimitPattern extracts the number of seconds until an exhausted rate limit resets, from a
// header such as RateLimit: "resolvers";r=0;t=55.
var rateLimitPattern = regexp.MustCompile(`;\s*r=0\s*;\s*t=(\d+)`)

// retryAfter returns the delay that the hub requests before a retry. The result is not positive if
// the hub requests none.
func (e *statusError) retryAfter() time.Duration {
	after := e.header.Get("Retry-After")
	match := rateLimitPattern.FindStringSubmatch(e.header.Get("RateLimit"))
	if after == "" && match != nil {
		after = match[1]
	}
	if date, err := http.ParseTime(after); err == nil {
		return time.Until(date).Truncate(time.Second) + time.Second
	}
	// The error is ignored: ParseUint returns 0 for an invalid number and the maximum value for one
	// that is too large.
	seconds, _ := strconv.ParseUint(after, 10, 32)
	return time.Duration(seconds) * time.Second
}

// retry retries a request while the hub returns a rate limit or server error. It backs off
// exponentially (1, 2, 4, 8 and 16 seconds), or waits longer if the hub requests it.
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
