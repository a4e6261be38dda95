package transport

import (
	"context"
	"errors"
	"net"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"choir.example/internal/rpc"

	"golang.org/x/time/rate"
)

const (
	quietTimeout    = time.Second            // silence before a probe is sent, on a fast connection
	ResponseTimeout = 800 * time.Millisecond // silence after a probe before the call fails over
	deadTimeout     = 8 * time.Second        // silence after a probe before the connection is closed

	defaultRoundTrip = time.Second // assumed until the first measurement
	maxRoundTrip     = 15 * time.Second
	maxBusy          = 2 * time.Minute // cap on the busy_ms that a coordinator reports
	// size of a TLS record, which must arrive in full before it can be read
	tlsRecord = 16 << 10

	highRoundTrip = 20 * time.Millisecond // latency above which saving round trips is worth extra work
	// The node cannot report progress while it receives a model that is inlined in a task. It
	// therefore accepts only as many bytes as the connection transfers in inlineTime, but at least
	// minInlineBytes.
	inlineTime     = 250 * time.Millisecond
	minInlineBytes = 8 << 10
)

// netPath holds the node's measurements of its network path to the coordinators. All timeouts are
// derived from them.
type netPath struct {
	up, down  *rate.Limiter // the node owner's bandwidth limit; nil if unlimited
	bytes     atomic.Int64  // total sent and received
	deadConns atomic.Int32  // connections closed as unresponsive since the last successful call

	mu           sync.Mutex // guards the fields below
	measured     bool
	roundTrip    time.Duration
	record       time.Duration // time to send one TLS record
	busy         time.Duration // response delay last reported by a coordinator
	fetched      float64       // bytes that arrive within inlineTime, at the last download's speed
	lastWindow   uint64        // window size in bytes that the last upload reached
	lastWindowAt time.Time
}

// recordRoundTrip records a round-trip time. The estimate rises immediately, but falls by at most
// half per measurement.
func (l *netPath) recordRoundTrip(d time.Duration) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.measured, l.roundTrip = true, min(max(d, l.roundTrip/2), maxRoundTrip)
}

// recordUpload records how long it took to upload the given number of bytes.
func (l *netPath) recordUpload(bytes uint64, d time.Duration) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.record = min(time.Duration(float64(d)*tlsRecord/float64(bytes)), maxRoundTrip)
}

// recordDownload records how long it took to request and download the given number of bytes.
func (l *netPath) recordDownload(bytes int, d time.Duration) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.fetched = float64(bytes) * float64(inlineTime) / float64(max(d, time.Microsecond))
}

func (l *netPath) resetDownloads() { l.recordDownload(0, 0) }

// maxInlineBytes returns the maximum size of a model that may be inlined in a task.
func (l *netPath) maxInlineBytes() uint32 {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.roundTrip > inlineTime {
		return minInlineBytes
	}
	return uint32(min(max(l.fetched, minInlineBytes), rpc.MaxInlineBytes))
}

// IsHighLatency reports whether the round-trip time to the coordinators is at least highRoundTrip
// (20 ms).
func (c *Client) IsHighLatency() bool {
	roundTrip, _ := c.path.state()
	return roundTrip >= highRoundTrip
}

// recordBusy records the response delay that a coordinator reports because of its load.
func (l *netPath) recordBusy(d time.Duration) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.busy = min(d, maxBusy)
}

// state returns the round-trip time and the response delay that the coordinators last reported.
func (l *netPath) state() (roundTrip, busy time.Duration) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.roundTrip, l.busy
}

// delay returns the time to allow for a response, given the network and the coordinators' load.
func (l *netPath) delay() time.Duration {
	l.mu.Lock()
	defer l.mu.Unlock()
	if !l.measured {
		return 3 * defaultRoundTrip
	}
	return 3*l.roundTrip + l.record + l.busy
}

func (l *netPath) quietTimeout() time.Duration    { return max(quietTimeout, l.delay()/2) }
func (l *netPath) responseTimeout() time.Duration { return max(ResponseTimeout, l.delay()) }

// deadTimeout returns how long a probe may get no response before its connection is closed. It
// doubles each time that a connection is closed this way, since the network may be slower than
// measured.
func (l *netPath) deadTimeout() time.Duration {
	return deadTimeout<<min(l.deadConns.Load(), 3) + 2*l.delay()
}

// Timeout adapts base, the timeout of a call on a fast connection, to the measured network delay.
// It includes time for opening a new connection.
func (c *Client) Timeout(base time.Duration) time.Duration { return base + 2*c.path.delay() }

// meteredConn wraps a connection to count its bytes, enforce the node owner's bandwidth limit and
// measure the first round trip.
type meteredConn struct {
	net.Conn
	path   *netPath
	opened time.Time // zero once data has arrived; used only by Read
	closed context.Context
	close  context.CancelFunc
}

// wrapDialer returns a dialer whose connections are metered and rate-limited by l.
func (l *netPath) wrapDialer(dial rpc.Dialer) rpc.Dialer {
	return func(ctx context.Context, address string) (net.Conn, error) {
		conn, err := dial(ctx, address)
		if err != nil {
			return nil, err
		}
		c := &meteredConn{Conn: conn, path: l, opened: time.Now()}
		c.closed, c.close = context.WithCancel(context.Background())
		return c, nil
	}
}

func (c *meteredConn) Read(b []byte) (int, error) {
	limit := c.path.down
	if limit != nil {
		b = b[:min(len(b), limit.Burst())]
	}
	n, err := c.Conn.Read(b)
	c.path.bytes.Add(int64(n))
	if n > 0 && !c.opened.IsZero() {
		c.path.recordRoundTrip(time.Since(c.opened))
		c.opened = time.Time{}
	}
	if limit != nil && limit.WaitN(c.closed, n) != nil {
		return 0, net.ErrClosed
	}
	return n, err
}

func (c *meteredConn) Write(b []byte) (written int, err error) {
	c.path.bytes.Add(int64(len(b)))
	limit := c.path.up
	if limit == nil {
		return c.Conn.Write(b)
	}
	for part := range slices.Chunk(b, limit.Burst()) {
		if limit.WaitN(c.closed, len(part)) != nil {
			return written, net.ErrClosed
		}
		n, err := c.Conn.Write(part)
		written += n
		if err != nil {
			return written, err
		}
	}
	return written, nil
}

func (c *meteredConn) Close() error {
	c.close()
	return c.Conn.Close()
}

// minBandwidth is the lowest tested bandwidth, in bytes per second.
const minBandwidth = 32_000 / 8

// ParseBandwidth parses a rate such as "256kbit" or "1.5 MB/s" and returns it in bytes per second.
// It returns 0 for an empty string.
func ParseBandwidth(text string) (float64, error) {
	if text == "" {
		return 0, nil
	}
	unit := strings.TrimLeft(text, "0123456789.")
	number, err := strconv.ParseFloat(strings.TrimSuffix(text, unit), 64)
	if unit = strings.TrimSuffix(strings.TrimSpace(unit), "/s"); unit != "" {
		unit = strings.ToLower(unit[:1]) + unit[1:] // keep the case of b (bits) and B (bytes)
	}
	bytes, known := map[string]float64{"kbit": 125, "kbps": 125, "mbit": 125e3, "mbps": 125e3,
		"gbit": 125e6, "gbps": 125e6, "kB": 1e3, "mB": 1e6, "gB": 1e9}[unit]
	switch {
	case err != nil || !known:
		return 0, errors.New("expected a rate with a unit, such as 256kbit/s, 2Mbit/s or 100kB/s")
	case number*bytes < minBandwidth:
		return 0, errors.New("expected at least 32kbit/s")
	}
	return number * bytes, nil
}

// limit sets the bandwidth limit for each direction, across all connections. It must be called
// before the first connection is made.
func (l *netPath) limit(perSecond float64) {
	if perSecond > 0 {
		burst := int(min(max(perSecond/50, 1400), 1<<20)) // 20 ms of traffic, but at least one packet
		l.up = rate.NewLimiter(rate.Limit(perSecond), burst)
		l.down = rate.NewLimiter(rate.Limit(perSecond), burst)
	}
}

// Busy returns the response delay that the coordinators last reported because of their load.
func (c *Client) Busy() time.Duration {
	_, busy := c.path.state()
	return busy
}
