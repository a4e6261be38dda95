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

// forever is the probeFor value that enables probing for a call's whole duration.
const forever = time.Duration(math.MaxInt64)

// watchdog cancels a call if its coordinator stops responding or the call makes no progress.
type watchdog struct {
	link     *link
	began    time.Time
	probeFor time.Duration // how long after the call starts a quiet coordinator is still probed

	mu       sync.Mutex    // guards the fields below
	since    time.Time     // time of the last progress
	timeout  time.Duration // time allowed between progress reports, on a fast connection
	received int64         // bytes that the link had received at the last progress
	stalled  string        // error message to use on timeout
}

// call runs f under a watchdog. The within argument is the timeout: f must return or report
// progress before it expires.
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

// expect records progress and restarts the timeout with the given duration. The stalled argument is
// the error message to use if the timeout expires.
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
		if !silent { // with no other coordinator, wait until the probe succeeds or closes the link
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

// checkSilence probes a coordinator that has stopped sending. It returns when to check again, and
// whether the probe has gone without a response for too long.
func (w *watchdog) checkSilence() (next time.Duration, silent bool) {
	line, age := &w.link.client.path, time.Since(w.began)
	if age >= w.probeFor {
		return forever, false
	}
	all, probed, probing := w.link.silence()
	if !probing {
		if left := line.quietTimeout() - min(all, age); left > 0 {
			// check again soon, since new measurements may shorten the timeout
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

// checkProgress returns the time left until the call times out. Incoming data on the link counts as
// progress, since the response may be large or queued behind a download. The small amount that
// handshakes and probes could cause does not count.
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
