package transport

import (
	"context"
	"errors"
	"slices"
	"time"

	"choir.example/internal/encoding/seeds"
	"choir.example/internal/platform/pause"
	"choir.example/internal/rpc"
)

const (
	MinBackoff        = 50 * time.Millisecond
	MaxInitialBackoff = 2 * time.Second // cap on the backoff at the start of an outage
	// As an outage continues, the delay between retries grows to an eighth of the time since the
	// outage began. The delay is normally capped at outageBackoff. However, even failed calls can
	// transfer data, such as a rejected TLS handshake. To limit that traffic, the cap rises with
	// the number of bytes transferred. It never exceeds refusedBackoff.
	outageBackoff  = 30 * time.Second
	refusedBackoff = time.Hour
	// backoffPerByte limits retry traffic to 0.9 MB a day. The maximum retry delay grows by this
	// amount for each byte that the failed calls transferred.
	backoffPerByte = 100 * time.Millisecond
)

// route holds the retry state of a call: the preferred coordinator and the backoff.
type route struct {
	// first is the address of the coordinator to try first, because it has already received part of
	// the upload. It is empty if no coordinator has.
	first string
	// advanced is true if a transfer has got further than on any earlier try. The retry delay is
	// then reset.
	advanced bool
	// failed is an optional callback that runs after each failed call. The `all` argument is true
	// once the call has failed at every coordinator.
	failed func(err error, all bool)

	since time.Time     // start of the outage; zero if there is none
	wait  time.Duration // the next backoff delay
}

// errGoBack makes an upload go back to its first coordinator (route.first), which already has part
// of the data. The error is used when the upload has failed over to a second coordinator, and that
// coordinator responds. This shows that the network works again, so the first coordinator is worth
// another try.
var errGoBack = errors.New("another coordinator has already received part of the upload")

// retry calls f for each coordinator in turn until f succeeds, f fails permanently or ctx is done.
// After each pass over all coordinators it backs off, and the delay grows while there is no
// progress. If an interrupted call is repeated with the same route, the backoff continues where it
// left off.
func (c *Client) retry(ctx context.Context, r *route, f func(context.Context, *link) error) error {
	for {
		before := c.path.bytes.Load()
		err := c.tryEach(ctx, r, f)
		if err == nil {
			r.since = time.Time{}
		}
		if err == nil || ctx.Err() != nil || IsPermanent(err) {
			return err
		}
		// This is the first failure of the outage. Log a warning now, but not on later retries.
		if r.since.IsZero() {
			c.log.Warn("calls to all coordinators failed; retrying", "error", err)
		}
		if r.since.IsZero() || r.advanced {
			r.since, r.wait, r.advanced = time.Now(), MinBackoff, false
		}
		if pause.For(ctx, c.Jitter(r.wait)) != nil {
			return err
		}
		cost := time.Duration(c.path.bytes.Load()-before) * backoffPerByte
		r.wait = min(2*r.wait, max(MaxInitialBackoff, time.Since(r.since)/8), max(outageBackoff, cost),
			refusedBackoff)
	}
}

// Jitter returns a pseudo-random duration between 0.5*d and 1.5*d. The sequence is derived from the
// node's name, so nodes spread out their retries and tests are reproducible.
func (c *Client) Jitter(d time.Duration) time.Duration {
	draw := seeds.Derive("choir/jitter/v1", 0, c.id.Name, c.jitters.Add(1))
	return d/2 + time.Duration(draw%uint64(d+1))
}

// tryEach calls f for each coordinator in turn until f succeeds, f fails permanently or ctx is
// done. It returns the last error.
func (c *Client) tryEach(
	ctx context.Context, r *route, f func(context.Context, *link) error,
) error {
	tried := map[string]bool{}
	for address := c.next(r, tried); ; {
		err := c.callAt(ctx, address, r, f)
		if err == nil || ctx.Err() != nil || IsPermanent(err) {
			return err
		}
		c.log.Debug("call to a coordinator failed", "address", address, "error", err)
		if errors.Is(err, errGoBack) {
			delete(tried, r.first)
			c.disconnectIfSilent(r.first)
		} else {
			tried[address] = true
			c.recordFailure(address)
		}
		address = c.next(r, tried)
		if r.failed != nil {
			r.failed(err, address == "")
		}
		if address == "" {
			return err
		}
	}
}

// next returns the most preferred coordinator address that is not in tried, or "" if all have been
// tried.
func (c *Client) next(r *route, tried map[string]bool) string {
	left := slices.DeleteFunc(c.Addresses(), func(address string) bool { return tried[address] })
	if slices.Contains(left, r.first) {
		return r.first
	}
	return append(left, "")[0]
}

// callAt calls f for one coordinator. It retries the same coordinator in two cases: the coordinator
// requests a retry after a delay, or the connection was dropped. A dropped connection is more
// likely a network problem than a failed coordinator.
func (c *Client) callAt(
	ctx context.Context, address string, r *route, f func(context.Context, *link) error,
) error {
	for first := true; ; first = false {
		l, err := c.linkTo(address)
		if err != nil {
			return err
		}
		cuts, earlier := l.drops.Load(), r.advanced
		r.advanced = false
		err = f(ctx, l)
		cut := l.drops.Load() > cuts && !l.isDead() && (first || r.advanced)
		r.advanced = r.advanced || earlier
		if err == nil {
			c.path.deadConns.Store(0)
			c.recordSuccess(address)
			return nil
		}
		wait := min(rpc.RetryAfter(err), outageBackoff)
		if wait == 0 && !cut || IsPermanent(err) || ctx.Err() != nil ||
			pause.For(ctx, c.Jitter(wait)) != nil {
			return err
		}
	}
}

// permanentError is an error that a retry at any coordinator cannot fix.
type permanentError struct{ err error }

func (e *permanentError) Error() string { return e.err.Error() }
func (e *permanentError) Unwrap() error { return e.err }

// Permanent marks an error as not retryable.
func Permanent(err error) error { return &permanentError{err} }

// IsPermanent reports whether an error was marked as not retryable by Permanent.
func IsPermanent(err error) bool {
	var final *permanentError
	return errors.As(err, &final)
}
