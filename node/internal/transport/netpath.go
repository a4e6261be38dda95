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
	// quietTimeout is how long a call on a fast connection may receive no data before the node
	// sends a liveness probe.
	quietTimeout = time.Second
	// ResponseTimeout is how long the node waits for a response to a liveness probe. If no data
	// arrives in this time, the node moves its call to another coordinator.
	ResponseTimeout = 800 * time.Millisecond
	// deadTimeout is how long the node waits for data after a liveness probe before it closes the
	// connection.
	deadTimeout = 8 * time.Second

	// defaultRoundTrip is the round-trip time that is assumed until one has been measured.
	defaultRoundTrip = time.Second
	maxRoundTrip     = 15 * time.Second
	// A coordinator under load reports how long it may take to respond. maxBusy is the longest such
	// delay that the node accepts.
	maxBusy = 2 * time.Minute
	// tlsRecord is the size of a full TLS record in bytes. A record must arrive completely before
	// any of it can be read.
	tlsRecord = 16 << 10

	// If the round-trip time is at least highRoundTrip, the node does extra work to save round
	// trips. For example, it polls for its next task during an upload.
	highRoundTrip = 20 * time.Millisecond
	// From distantRoundTrip on, the node also shortens the protocol of a masked round, which has a
	// cost if the round fails.
	distantRoundTrip = 500 * time.Millisecond
	// A coordinator may embed a small model in the reply that carries a task. The node cannot
	// report progress while it receives that reply. It therefore accepts only a model that can be
	// downloaded within inlineTime. A model of up to minInlineBytes is always accepted.
	inlineTime     = 250 * time.Millisecond
	minInlineBytes = 8 << 10
)

// netPath holds the node's measurements of its network path to the coordinators. All timeouts are
// derived from them.
type netPath struct {
	// `up` and `down` enforce the node owner's bandwidth limit on uploads and downloads. They are
	// nil if there is no limit.
	up, down *rate.Limiter
	bytes    atomic.Int64 // total bytes sent and received
	// deadConns counts the connections that were closed as unresponsive since the last successful
	// call.
	deadConns atomic.Int32

	mu        sync.Mutex // guards the fields below
	measured  bool
	roundTrip time.Duration
	record    time.Duration // time to send one TLS record
	longTrips int           // consecutive measurements of at least distantRoundTrip
	// `busy` is how long a coordinator under load may take to respond, according to the latest
	// report from a coordinator.
	busy time.Duration
	// `fetched` is the number of bytes that would arrive within inlineTime at the speed of the last
	// download.
	fetched float64
	// lastWindow is the congestion window, in bytes, that the last upload reached. The next upload
	// starts from it.
	lastWindow   uint64
	lastWindowAt time.Time
}

// recordRoundTrip records a round-trip time. The estimate rises immediately, but falls by at most
// half per measurement.
func (l *netPath) recordRoundTrip(d time.Duration) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.measured, l.roundTrip = true, min(max(d, l.roundTrip/2), maxRoundTrip)
	l.longTrips++
	if d < distantRoundTrip {
		l.longTrips = 0
	}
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

// maxInlineBytes returns the size of the largest model that a coordinator may embed in a poll
// reply, to save the node a separate download.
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

// IsDistant reports whether round trips take at least distantRoundTrip (500 ms). One slow response
// is not enough, because a machine may just have been busy.
func (c *Client) IsDistant() bool {
	c.path.mu.Lock()
	defer c.path.mu.Unlock()
	return c.path.longTrips >= 2
}

// recordBusy records how long a coordinator under load has said that it may take to respond.
func (l *netPath) recordBusy(d time.Duration) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.busy = min(d, maxBusy)
}

// state returns the measured round-trip time and the coordinators' expected response delay
// (`busy`). A coordinator reports such a delay when it is under load.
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

// deadTimeout returns how long the node waits for a response to a liveness probe before it closes
// the connection. The time doubles whenever a connection is closed for this reason, since the
// network may be slower than measured.
func (l *netPath) deadTimeout() time.Duration {
	return deadTimeout<<min(l.deadConns.Load(), 3) + 2*l.delay()
}

// Timeout returns the timeout for a call. It starts from `base`, the timeout on a fast connection.
// It adds an allowance for the measured network delay, including the time to open a new connection.
func (c *Client) Timeout(base time.Duration) time.Duration { return base + 2*c.path.delay() }

// meteredConn wraps a connection to count its bytes, enforce the node owner's bandwidth limit and
// measure the first round trip.
type meteredConn struct {
	net.Conn
	path *netPath
	// opened is when the connection was opened. Read uses it to measure the first round trip, and
	// then sets it to zero.
	opened time.Time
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

// minBandwidth is the lowest bandwidth limit that may be configured, in bytes per second. Lower
// rates have not been tested.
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
		// Convert only the unit's first letter (k, M or G) to lower case. Case matters in the rest
		// of the unit, where "b" means bits and "B" means bytes.
		unit = strings.ToLower(unit[:1]) + unit[1:]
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
		// Allow bursts of 20 ms of traffic, but at least one packet and at most 1 MiB.
		burst := int(min(max(perSecond/50, 1400), 1<<20))
		l.up = rate.NewLimiter(rate.Limit(perSecond), burst)
		l.down = rate.NewLimiter(rate.Limit(perSecond), burst)
	}
}

// Busy returns how long a coordinator under load may take to respond, according to the latest
// report from a coordinator.
func (c *Client) Busy() time.Duration {
	_, busy := c.path.state()
	return busy
}
