package hub

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"regexp"
	"time"

	"github.com/hashicorp/go-retryablehttp"
)

const (
	maxRetries = 5 // maximum number of retries of one request
	// maxWait limits the total time that one Fetch waits between retries. Hugging Face applies its
	// rate limits in five-minute windows.
	maxWait = 10 * time.Minute
)

// send sends a request, and repeats it after a rate limit, a server error or a dropped connection.
// It waits 1, 2, 4, 8 and 16 seconds, or longer if the hub requests it.
func (m *cachedModel) send(r *http.Request) (*http.Response, error) {
	var cause error
	client := retryablehttp.Client{HTTPClient: m.client, RetryMax: maxRetries}
	client.CheckRetry = func(ctx context.Context, resp *http.Response, err error) (bool, error) {
		if retry, _ := retryablehttp.DefaultRetryPolicy(ctx, resp, err); !retry || isOffline(err) {
			return false, nil
		}
		cause = withoutURL(err)
		if err == nil {
			cause = statusError(resp.StatusCode)
			resp.Body.Close() // the client would read it without a time limit
		}
		if wait := max(requestedWait(resp), time.Second); wait > maxWait-m.waited {
			return false, fmt.Errorf("%w; try again in %v", cause, wait)
		}
		return true, nil
	}
	client.Backoff = func(_, _ time.Duration, retries int, resp *http.Response) time.Duration {
		return m.backOff(retries, resp, cause)
	}
	client.ErrorHandler = func(_ *http.Response, err error, _ int) (*http.Response, error) {
		return nil, cmp.Or(withoutURL(err), cause)
	}
	return client.Do(&retryablehttp.Request{Request: r})
}

// backOff announces a retry, and returns the time to wait before it. resp may be nil.
func (m *cachedModel) backOff(retries int, resp *http.Response, cause error) time.Duration {
	wait := retryablehttp.DefaultBackoff(time.Second, time.Minute, retries, nil)
	wait = min(max(wait, requestedWait(resp)), maxWait-m.waited)
	m.waited += wait
	return m.BeforeRetry(wait, cause)
}

// isOffline reports whether the hub cannot be reached or stays silent. send does not repeat such a
// request, so that a machine without a network soon goes on with its cache.
func isOffline(err error) bool {
	if failed, ok := errors.AsType[net.Error](err); ok && failed.Timeout() {
		return true
	}
	failed, ok := errors.AsType[*net.OpError](err)
	return ok && (failed.Op == "dial" || failed.Op == "proxyconnect")
}

// rateLimitPattern extracts the number of seconds until an exhausted rate limit resets, from a
// header such as RateLimit: "resolvers";r=0;t=55.
var rateLimitPattern = regexp.MustCompile(`;\s*r=0\s*;\s*t=(\d+)`)

// requestedWait returns the delay that the hub requests before a retry, or 0. resp may be nil.
func requestedWait(resp *http.Response) time.Duration {
	if resp == nil {
		return 0
	}
	wait := retryablehttp.DefaultBackoff(0, 0, 0, resp) // reads Retry-After
	match := rateLimitPattern.FindStringSubmatch(resp.Header.Get("RateLimit"))
	if wait == 0 && match != nil {
		wait, _ = time.ParseDuration(match[1] + "s") // 0 if the number is too large
	}
	return wait.Round(time.Second)
}

// withoutURL omits a failed request's URL, which after a redirect is long and may be signed.
func withoutURL(err error) error {
	if failed, ok := errors.AsType[*url.Error](err); ok {
		return failed.Err
	}
	return err
}
