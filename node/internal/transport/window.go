package transport

import "time"

const (
	initialWindow = 8 << 10 // bytes; a second at 64 kbit/s
	maxWindow     = 1 << 20 // what a coordinator lets a stream have under way
	minChunk      = 4 << 10
	queueTime     = 200 * time.Millisecond // that an upload may add to the line's round trip

	// An upload begins with the window of the one before, within these bounds. The line may have
	// become slower since, and then has that much in its queue.
	maxInherited    = 56 << 10
	maxInheritedAge = time.Minute
)

// window bounds the unacknowledged bytes of an upload by what the line has carried lately. So it
// doubles with each round trip until the line is full, and then keeps the queue short: for polls,
// for the shop's other traffic, and for what a cut loses.
type window struct {
	began     time.Time
	roundTrip time.Duration // until the first acknowledgement
	recent    []ack
	bytes     uint64 // of recent
	all       uint64
	inherited uint64 // stands in for bytes until enough acknowledgements have come
}

// takeWindow returns the window for an upload. If that fails, the next inherits nothing.
func (l *netPath) takeWindow() (w window) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if time.Since(l.lastWindowAt) < maxInheritedAge {
		w.inherited = l.lastWindow
	}
	l.lastWindow = 0
	return w
}

// saveWindow keeps the window of an upload that has arrived.
func (l *netPath) saveWindow(w *window) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.lastWindow, l.lastWindowAt = min(max(w.bytes, w.inherited), maxInherited), time.Now()
}

type ack struct {
	at    time.Time
	bytes uint64
}

// size returns the window and the size of a chunk, in bytes.
func (w *window) size() (window, chunk uint64) {
	if w.began.IsZero() {
		w.began = time.Now()
	}
	window = min(initialWindow+max(w.bytes, w.inherited), maxWindow)
	return window, max(window/8, minChunk)
}

// acknowledged records that more bytes have arrived, and tells the line what that shows of it.
func (w *window) acknowledged(bytes uint64, l *netPath) {
	now := time.Now()
	if w.all == 0 {
		w.roundTrip = now.Sub(w.began)
		l.recordRoundTrip(w.roundTrip)
	}
	w.recent, w.bytes, w.all = append(w.recent, ack{now, bytes}), w.bytes+bytes, w.all+bytes
	for now.Sub(w.recent[0].at) > 3*w.roundTrip/2+queueTime {
		w.recent, w.bytes, w.inherited = w.recent[1:], w.bytes-w.recent[0].bytes, 0
	}
	if w.all >= initialWindow {
		l.recordUpload(w.all, now.Sub(w.began)-w.roundTrip)
	}
}
