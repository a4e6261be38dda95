package transport

import (
	"cmp"
	"context"
	"math"
	"sync"
	"time"

	"choir.example/internal/platform/pause"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// `forever` can be passed to link.call as the `probeFor` argument. Liveness probes then continue
// until the call ends.
const forever = time.Duration(math.MaxInt64)

// watchdog cancels a call if its coordinator stops responding or the call makes no progress.
type watchdog struct {
	link  *link
	began time.Time
	// probeFor limits liveness probes to the beginning of the call. Once the call has lasted this
	// long, the node sends no more probes.
	probeFor time.Duration

	mu    sync.Mutex // guards the fields below
	since time.Time  // time of the last progress
	// timeout is how long the call may go without progress on a fast connection.
	timeout time.Duration
	// received is the total number of bytes that had arrived on the connection when the call last
	// made progress.
	received int64
	stalled  string // error message to use on timeout
}

// call runs f, and cancels it if the coordinator stops responding or f makes no progress. `within`
// is the time that f has to return or to report progress by calling watchdog.expect. `probeFor` is
// how long liveness probes are sent, counted from the start of the call.
func (l *link) call(
	ctx context.Context, within, probeFor time.Duration, f func(context.Context, *watchdog) error,
) error {
	w := &watchdog{link: l, began: time.Now(), probeFor: probeFor}
	w.expect(within, "timed out waiting for the coordinator's response")
	if l.client.ignoreSilence {
		w.probeFor = 0
	}
	watched, cancel := context.WithCancelCause(ctx)
	var wg sync.WaitGroup
	defer wg.Wait()
	defer cancel(nil)
	wg.Go(func() { cancel(w.run(watched)) })
	switch err := f(watched, w); {
	case err == nil || ctx.Err() != nil:
		return err
	case l.isDead():
		return errSilent
	default:
		return cmp.Or(context.Cause(watched), err)
	}
}

// expect records that the call has made progress, and restarts the timeout. `within` is the length
// of the new timeout. `stalled` is the error message to use if it expires.
func (w *watchdog) expect(within time.Duration, stalled string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.since, w.timeout, w.stalled, w.received = time.Now(), within, stalled, w.link.received.Load()
}

// run monitors the call. It returns the reason for cancelling the call, or nil once the call has
// finished.
func (w *watchdog) run(ctx context.Context) error {
	for {
		next, silent := w.checkSilence()
		if silent && len(w.link.client.Addresses()) > 1 {
			return errSilent
		}
		// Skip the progress timeout if the coordinator has stopped responding (`silent`). There is
		// then no other coordinator to fail over to, or the function would already have returned.
		// Keep waiting until the liveness probe succeeds or closes the connection.
		if !silent {
			left, err := w.checkProgress()
			if err != nil {
				return err
			}
			next = min(next, left)
		}
		if pause.For(ctx, next) != nil {
			return nil
		}
	}
}

// checkSilence sends a liveness probe if the coordinator has sent no data for a while. It returns
// the delay until the next check, and reports whether the probe has timed out.
func (w *watchdog) checkSilence() (next time.Duration, silent bool) {
	line, age := &w.link.client.path, time.Since(w.began)
	if age >= w.probeFor {
		return forever, false
	}
	all, probed, probing := w.link.silence()
	if !probing {
		if left := line.quietTimeout() - min(all, age); left > 0 {
			// It is too early for a liveness probe. Check again within quietTimeout, because new
			// network measurements may make the probe due sooner.
			return min(left, quietTimeout), false
		}
		w.link.probe()
		probed = 0
	}
	if left := line.responseTimeout() - probed; left > 0 {
		return min(left, quietTimeout), false
	}
	return quietTimeout, true
}

// checkProgress returns the time left until the call times out, or an error if it has timed out.
// The timeout is extended while enough data arrives on the connection, because the response may be
// large or queued behind a download. A small amount of data is not enough, because handshakes and
// liveness probes alone could account for it.
func (w *watchdog) checkProgress() (left time.Duration, err error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	limit, waited := w.link.client.Timeout(w.timeout), time.Since(w.since)
	if waited < limit {
		return limit - waited, nil
	}
	received := w.link.received.Load()
	if float64(received-w.received) > 4096+512*waited.Seconds() {
		w.since, w.received = time.Now(), received
		return limit, nil
	}
	if silent, _, _ := w.link.silence(); silent >= CallTimeout {
		w.link.closeDead(CallTimeout)
	}
	return 0, status.Error(codes.DeadlineExceeded, w.stalled)
}
