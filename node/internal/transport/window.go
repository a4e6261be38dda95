package transport

import "time"

const (
	initialWindow = 8 << 10 // bytes; one second at 64 kbit/s
	maxWindow     = 1 << 20 // a coordinator's limit on in-flight bytes per stream
	minChunk      = 4 << 10
	queueTime     = 200 * time.Millisecond // queueing delay that an upload may add to the round trip

	// An upload inherits the previous upload's window, subject to these limits on size and age.
	// They bound the data that is queued if the connection has become slower in the meantime.
	maxInherited    = 56 << 10
	maxInheritedAge = time.Minute
)

// window is the congestion window of an upload. It limits the unacknowledged bytes to roughly what
// the connection has recently delivered. It therefore doubles with each round trip until the
// connection is saturated, and then keeps the queue short. A short queue leaves capacity for polls
// and the site's other traffic, and limits the data lost if the connection drops.
type window struct {
	began     time.Time
	roundTrip time.Duration // time to the first acknowledgement
	recent    []ack
	bytes     uint64 // sum of the bytes acknowledged in w.recent
	all       uint64
	inherited uint64 // the previous upload's window, used until enough acknowledgements arrive
}

// takeWindow returns the initial window for an upload, which inherits the size that the previous
// upload saved. It clears the saved size, so that the next upload inherits nothing if this one
// fails.
func (l *netPath) takeWindow() (w window) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if time.Since(l.lastWindowAt) < maxInheritedAge {
		w.inherited = l.lastWindow
	}
	l.lastWindow = 0
	return w
}

// saveWindow saves the window of a successful upload for the next upload.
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

// acknowledged records newly acknowledged bytes and updates the measurements in l.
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
