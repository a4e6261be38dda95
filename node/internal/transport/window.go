package transport

import "time"

const (
	// initialWindow is the number of bytes that an upload may send before the first
	// acknowledgement. Sending that many takes one second at 64 kbit/s.
	initialWindow = 8 << 10
	// maxWindow is the maximum number of unacknowledged bytes in an upload. It equals a
	// coordinator's limit for one stream.
	maxWindow = 1 << 20
	minChunk  = 4 << 10
	// queueTime is how much an upload may increase the round-trip time by filling network queues.
	queueTime = 200 * time.Millisecond

	// An upload inherits the congestion window of the previous upload, up to maxInherited bytes. A
	// window older than maxInheritedAge is not inherited. These limits prevent long queues if the
	// connection has become slower in the meantime.
	maxInherited    = 56 << 10
	maxInheritedAge = time.Minute
	// maxGuessedTrip limits the round-trip time that enlarges the first window. A longer one
	// probably comes from queues.
	maxGuessedTrip = 2 * time.Second
)

// window is the congestion window of an upload. It limits the unacknowledged bytes to roughly what
// the connection has recently delivered. The window doubles with each round trip until the
// connection is saturated. After that, it keeps the network's queues short. This leaves capacity
// for polls and the site's other traffic, and limits the data lost if the connection drops.
type window struct {
	began     time.Time
	roundTrip time.Duration // time to the first acknowledgement
	recent    []ack
	bytes     uint64 // total bytes acknowledged by the entries in `recent`
	all       uint64
	// inherited is the congestion window of the previous upload. It is used until this upload has
	// received enough acknowledgements to measure its own.
	inherited uint64
}

// takeWindow returns the initial congestion window for an upload, based on the size that the
// previous upload reached. It clears the saved size, so that the next upload starts from the
// default if this one fails.
func (l *netPath) takeWindow() (w window) {
	l.mu.Lock()
	defer l.mu.Unlock()
	// Even a slow connection holds this much while the first acknowledgement is on its way.
	w.inherited = uint64(min(l.roundTrip, maxGuessedTrip) * initialWindow / time.Second)
	if time.Since(l.lastWindowAt) < maxInheritedAge {
		w.inherited = max(w.inherited, l.lastWindow)
	}
	l.lastWindow = 0
	return w
}

// saveWindow saves the congestion window of a successful upload as the starting size for the next
// upload.
func (l *netPath) saveWindow(w *window) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.lastWindow, l.lastWindowAt = min(max(w.bytes, w.inherited), maxInherited), time.Now()
}

type ack struct {
	at    time.Time
	bytes uint64
}

// size returns the maximum number of unacknowledged bytes (the window) and the number of bytes to
// send in each chunk.
func (w *window) size() (window, chunk uint64) {
	if w.began.IsZero() {
		w.began = time.Now()
	}
	window = min(initialWindow+max(w.bytes, w.inherited), maxWindow)
	return window, max(window/8, minChunk)
}

// acknowledged adjusts the congestion window after the coordinator has acknowledged more bytes. It
// also updates the measured round-trip time and upload speed in l.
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
