package transport

import "time"

const (
	firstWindow = 8 << 10 // bytes; a second at 64 kbit/s
	lastWindow  = 1 << 20 // what a coordinator lets a stream have under way
	leastChunk  = 4 << 10
	queueTime   = 200 * time.Millisecond // that an upload may add to the line's round trip

	// An upload begins with the window of the one before, within these bounds. The line may have
	// become slower since, and then has that much in its queue.
	mostInherited = 56 << 10
	inheritWithin = time.Minute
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
func (l *line) takeWindow() (w window) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if time.Since(l.carriedAt) < inheritWithin {
		w.inherited = l.carried
	}
	l.carried = 0
	return w
}

// leaveWindow keeps the window of an upload that has arrived.
func (l *line) leaveWindow(w *window) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.carried, l.carriedAt = min(max(w.bytes, w.inherited), mostInherited), time.Now()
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
	window = min(firstWindow+max(w.bytes, w.inherited), lastWindow)
	return window, max(window/8, leastChunk)
}

// acknowledged records that more bytes have arrived, and tells the line what that shows of it.
func (w *window) acknowledged(bytes uint64, l *line) {
	now := time.Now()
	if w.all == 0 {
		w.roundTrip = now.Sub(w.began)
		l.noteRoundTrip(w.roundTrip)
	}
	w.recent, w.bytes, w.all = append(w.recent, ack{now, bytes}), w.bytes+bytes, w.all+bytes
	for now.Sub(w.recent[0].at) > 3*w.roundTrip/2+queueTime {
		w.recent, w.bytes, w.inherited = w.recent[1:], w.bytes-w.recent[0].bytes, 0
	}
	if w.all >= firstWindow {
		l.noteUpload(w.all, now.Sub(w.began)-w.roundTrip)
	}
}
