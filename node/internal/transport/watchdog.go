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

// forever is a time of attention that never ends.
const forever = time.Duration(math.MaxInt64)

// watchdog ends a call when its coordinator falls silent, or when the call makes no progress.
type watchdog struct {
	link     *link
	began    time.Time
	probeFor time.Duration // how long from the beginning it probes a quiet coordinator

	mu       sync.Mutex    // guards the fields below
	since    time.Time     // of the last progress
	timeout  time.Duration // for the next, on a fast line
	received int64         // by the link until then
	stalled  string        // what to say if none comes
}

// call makes a call under a watchdog. The call must end, or tell its progress, within a time.
func (l *link) call(
	ctx context.Context, within, probeFor time.Duration, f func(context.Context, *watchdog) error,
) error {
	w := &watchdog{link: l, began: time.Now(), probeFor: probeFor}
	w.expect(within, "the coordinator does not answer")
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

// expect records progress, and gives the call a time for the next.
func (w *watchdog) expect(within time.Duration, stalled string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.since, w.timeout, w.stalled, w.received = time.Now(), within, stalled, w.link.received.Load()
}

// run returns why the call must end, or nil when it has ended.
func (w *watchdog) run(ctx context.Context) error {
	for {
		next, silent := w.checkSilence()
		if silent && len(w.link.client.Addresses()) > 1 {
			return errSilent
		}
		if !silent { // otherwise there is nowhere else to go, and the probe decides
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

// checkSilence probes a quiet coordinator. It reports whether that is silent, and when to look
// again.
func (w *watchdog) checkSilence() (next time.Duration, silent bool) {
	line, age := &w.link.client.path, time.Since(w.began)
	if age >= w.probeFor {
		return forever, false
	}
	all, probed, probing := w.link.silence()
	if !probing {
		if left := line.quietTimeout() - min(all, age); left > 0 {
			return min(left, quietTimeout), false // the line may prove faster meanwhile
		}
		w.link.probe()
		probed = 0
	}
	if left := line.responseTimeout() - probed; left > 0 {
		return min(left, quietTimeout), false
	}
	return quietTimeout, true
}

// checkProgress returns the time that is left for the next progress. More data than handshakes and
// probes explain counts as progress: the answer may be large, or queue behind a download.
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
