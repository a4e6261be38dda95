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
	MaxInitialBackoff = 2 * time.Second // in the first moments of an outage
	// Later the node waits an eighth of the outage so far. That ends at outageBackoff, unless the
	// failed calls cost traffic, as refused handshakes do.
	outageBackoff  = 30 * time.Second
	refusedBackoff = time.Hour
	backoffPerByte = 100 * time.Millisecond // 0.9 MB a day
)

// route says where a call goes when it is repeated.
type route struct {
	first    string // address to try first, because it has a part of the transfer; may be empty
	advanced bool   // the call sets it when a transfer gets further than before
	// is told of each failure, and whether all coordinators have failed; may be nil
	failed func(err error, all bool)

	since time.Time     // of the outage; zero without one
	wait  time.Duration // the next pause
}

// errGoBack says that the line works, so that a route's first address deserves another try.
var errGoBack = errors.New("another coordinator has a part of the upload")

// retry calls f for one coordinator after the other until it succeeds, fails for good, or ctx ends.
// After each round over all coordinators it pauses, longer each time that nothing has advanced. A
// call that is interrupted and made again on the same route goes on with these pauses.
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
		if r.since.IsZero() { // warn once, not as long as the network is down
			c.log.Warn("all coordinators failed; trying again", "error", err)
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

// Jitter returns between half of d and one and a half. The draws follow from the node's name, so a
// fleet spreads out and a test repeats.
func (c *Client) Jitter(d time.Duration) time.Duration {
	draw := seeds.Derive("choir/jitter/v1", 0, c.id.Name, c.jitters.Add(1))
	return d/2 + time.Duration(draw%uint64(d+1))
}

// tryEach calls f for each coordinator until it succeeds, fails for good, or ctx ends. It returns
// the last error.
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

// next returns the best address that was not tried, empty if there is none.
func (c *Client) next(r *route, tried map[string]bool) string {
	left := slices.DeleteFunc(c.Addresses(), func(address string) bool { return tried[address] })
	if slices.Contains(left, r.first) {
		return r.first
	}
	return append(left, "")[0]
}

// callAt calls f for one coordinator. It calls again if that says to wait, and if the connection
// was cut, which says more about the line than about the coordinator.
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

// permanentError is an error that no other coordinator can avoid.
type permanentError struct{ err error }

func (e *permanentError) Error() string { return e.err.Error() }
func (e *permanentError) Unwrap() error { return e.err }

// Permanent marks an error as one that no other try can avoid.
func Permanent(err error) error { return &permanentError{err} }

// IsPermanent reports whether another try is pointless.
func IsPermanent(err error) bool {
	var final *permanentError
	return errors.As(err, &final)
}
