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
	quietTimeout    = time.Second            // without data on a fast line, until the node probes
	ResponseTimeout = 800 * time.Millisecond // for any data after that, until a call moves on
	deadTimeout     = 8 * time.Second        // and until the connection is closed

	defaultRoundTrip = time.Second // assumed until one is measured
	maxRoundTrip     = 15 * time.Second
	maxBusy          = 2 * time.Minute // most of a coordinator's busy_ms that is believed
	tlsRecord        = 16 << 10        // bytes that must arrive before the other end can read any

	highRoundTrip = 20 * time.Millisecond // from which a saved round trip is worth more work
	// Until an enclosure has come, the node cannot tell its progress. So it takes what its line
	// carries in inlineTime, but at least minInlineBytes bytes.
	inlineTime     = 250 * time.Millisecond
	minInlineBytes = 8 << 10
)

// netPath is what a node has measured of its way to the coordinators. All timeouts follow from it.
type netPath struct {
	up, down  *rate.Limiter // the owner's cap; nil: none
	bytes     atomic.Int64  // sent and received
	deadConns atomic.Int32  // connections closed for silence since the last successful call

	mu           sync.Mutex // guards the fields below
	measured     bool
	roundTrip    time.Duration
	record       time.Duration // to send a TLS record
	busy         time.Duration // as the last coordinator said
	fetched      float64       // bytes of the last download in inlineTime
	lastWindow   uint64        // bytes that the last upload's window has earned
	lastWindowAt time.Time
}

// recordRoundTrip records the time of an answer. The estimate rises at once and falls by halves.
func (l *netPath) recordRoundTrip(d time.Duration) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.measured, l.roundTrip = true, min(max(d, l.roundTrip/2), maxRoundTrip)
}

// recordUpload records how long some bytes took up the line.
func (l *netPath) recordUpload(bytes uint64, d time.Duration) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.record = min(time.Duration(float64(d)*tlsRecord/float64(bytes)), maxRoundTrip)
}

// recordDownload records how long some bytes took down the line, with their request.
func (l *netPath) recordDownload(bytes int, d time.Duration) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.fetched = float64(bytes) * float64(inlineTime) / float64(max(d, time.Microsecond))
}

func (l *netPath) resetDownloads() { l.recordDownload(0, 0) }

// maxInlineBytes returns how many bytes of a model may come with a task.
func (l *netPath) maxInlineBytes() uint32 {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.roundTrip > inlineTime {
		return minInlineBytes
	}
	return uint32(min(max(l.fetched, minInlineBytes), rpc.MaxInlineBytes))
}

// IsHighLatency reports whether a round trip to the coordinators takes long enough to matter.
func (c *Client) IsHighLatency() bool {
	roundTrip, _ := c.path.state()
	return roundTrip >= highRoundTrip
}

// recordBusy records how long a coordinator says that its answers may take.
func (l *netPath) recordBusy(d time.Duration) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.busy = min(d, maxBusy)
}

// state returns the round trip, and how long coordinators say that their answers may take.
func (l *netPath) state() (roundTrip, busy time.Duration) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.roundTrip, l.busy
}

// delay returns how long an answer may take because of the line and the coordinators' load.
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

// deadTimeout doubles with each connection that it closes: the line may be slower than was
// measured.
func (l *netPath) deadTimeout() time.Duration {
	return deadTimeout<<min(l.deadConns.Load(), 3) + 2*l.delay()
}

// Timeout returns the timeout of a call that may take base on a fast line. It allows for a new
// connection.
func (c *Client) Timeout(base time.Duration) time.Duration { return base + 2*c.path.delay() }

// meteredConn is a connection over the line. It counts its bytes, keeps to the owner's cap, and
// measures the first round trip.
type meteredConn struct {
	net.Conn
	path   *netPath
	opened time.Time // zero after the first data; only for Read
	closed context.Context
	close  context.CancelFunc
}

// wrapDialer returns a dialer whose connections go over the line.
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

// minBandwidth is the slowest line that is tested, in bytes a second.
const minBandwidth = 32_000 / 8

// ParseBandwidth reads a rate such as "256kbit" or "1.5 MB/s", and returns it in bytes a second.
// An empty text gives 0.
func ParseBandwidth(text string) (float64, error) {
	if text == "" {
		return 0, nil
	}
	unit := strings.TrimLeft(text, "0123456789.")
	number, err := strconv.ParseFloat(strings.TrimSuffix(text, unit), 64)
	if unit = strings.TrimSuffix(strings.TrimSpace(unit), "/s"); unit != "" {
		unit = strings.ToLower(unit[:1]) + unit[1:] // the case of b and B matters
	}
	bytes, known := map[string]float64{"kbit": 125, "kbps": 125, "mbit": 125e3, "mbps": 125e3,
		"gbit": 125e6, "gbps": 125e6, "kB": 1e3, "mB": 1e6, "gB": 1e9}[unit]
	switch {
	case err != nil || !known:
		return 0, errors.New("want a rate with a unit, such as 256kbit/s, 2Mbit/s or 100kB/s")
	case number*bytes < minBandwidth:
		return 0, errors.New("want at least 32kbit/s")
	}
	return number * bytes, nil
}

// limit caps each direction of the line, over all connections. It is called before the first one.
func (l *netPath) limit(perSecond float64) {
	if perSecond > 0 {
		burst := int(min(max(perSecond/50, 1400), 1<<20)) // 20 ms, or a packet
		l.up = rate.NewLimiter(rate.Limit(perSecond), burst)
		l.down = rate.NewLimiter(rate.Limit(perSecond), burst)
	}
}

// Busy returns how long the coordinators say that their answers may take.
func (c *Client) Busy() time.Duration {
	_, busy := c.path.state()
	return busy
}
