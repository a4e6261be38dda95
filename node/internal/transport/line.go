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
	quiet         = time.Second            // without data on a fast line, until the node probes
	AnswerTimeout = 800 * time.Millisecond // for any data after that, until a call moves on
	deadTimeout   = 8 * time.Second        // and until the connection is closed

	unknownRoundTrip = time.Second // assumed until one is measured
	longestRoundTrip = 15 * time.Second
	longestBusy      = 2 * time.Minute // most of a coordinator's busy_ms that is believed
	tlsRecord        = 16 << 10        // bytes that must arrive before the other end can read any

	farRoundTrip = 20 * time.Millisecond // from which a saved round trip is worth more work
	// Until an enclosure has come, the node cannot tell its progress. So it takes what its line
	// carries in encloseTime, but at least leastEnclosed bytes.
	encloseTime   = 250 * time.Millisecond
	leastEnclosed = 8 << 10
)

// line is what a node has measured of its way to the coordinators. All timeouts follow from it.
type line struct {
	up, down *rate.Limiter // the owner's cap; nil: none
	bytes    atomic.Int64  // sent and received
	deaths   atomic.Int32  // connections closed for silence since the last successful call

	mu        sync.Mutex // guards the fields below
	measured  bool
	roundTrip time.Duration
	record    time.Duration // to send a TLS record
	busy      time.Duration // as the last coordinator said
	fetched   float64       // bytes of the last download in encloseTime
	carried   uint64        // bytes that the last upload's window has earned
	carriedAt time.Time
}

// noteRoundTrip records the time of an answer. The estimate rises at once and falls by halves.
func (l *line) noteRoundTrip(d time.Duration) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.measured, l.roundTrip = true, min(max(d, l.roundTrip/2), longestRoundTrip)
}

// noteUpload records how long some bytes took up the line.
func (l *line) noteUpload(bytes uint64, d time.Duration) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.record = min(time.Duration(float64(d)*tlsRecord/float64(bytes)), longestRoundTrip)
}

// noteDownload records how long some bytes took down the line, with their request.
func (l *line) noteDownload(bytes int, d time.Duration) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.fetched = float64(bytes) * float64(encloseTime) / float64(max(d, time.Microsecond))
}

func (l *line) forgetDownloads() { l.noteDownload(0, 0) }

// enclosable returns how many bytes of a model may come with a task.
func (l *line) enclosable() uint32 {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.roundTrip > encloseTime {
		return leastEnclosed
	}
	return uint32(min(max(l.fetched, leastEnclosed), rpc.MaxEnclosed))
}

// IsFar reports whether a round trip to the coordinators takes long enough to matter.
func (c *Client) IsFar() bool {
	roundTrip, _ := c.line.state()
	return roundTrip >= farRoundTrip
}

// noteBusy records how long a coordinator says that its answers may take.
func (l *line) noteBusy(d time.Duration) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.busy = min(d, longestBusy)
}

// state returns the round trip, and how long coordinators say that their answers may take.
func (l *line) state() (roundTrip, busy time.Duration) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.roundTrip, l.busy
}

// delay returns how long an answer may take because of the line and the coordinators' load.
func (l *line) delay() time.Duration {
	l.mu.Lock()
	defer l.mu.Unlock()
	if !l.measured {
		return 3 * unknownRoundTrip
	}
	return 3*l.roundTrip + l.record + l.busy
}

func (l *line) quiet() time.Duration         { return max(quiet, l.delay()/2) }
func (l *line) answerTimeout() time.Duration { return max(AnswerTimeout, l.delay()) }

// deadTimeout doubles with each connection that it closes: the line may be slower than was
// measured.
func (l *line) deadTimeout() time.Duration {
	return deadTimeout<<min(l.deaths.Load(), 3) + 2*l.delay()
}

// Patience returns the timeout of a call that may take base on a fast line. It allows for a new
// connection.
func (c *Client) Patience(base time.Duration) time.Duration { return base + 2*c.line.delay() }

// lineConn is a connection over the line. It counts its bytes, keeps to the owner's cap, and
// measures the first round trip.
type lineConn struct {
	net.Conn
	line   *line
	opened time.Time // zero after the first data; only for Read
	closed context.Context
	close  context.CancelFunc
}

// over returns a dialer whose connections go over the line.
func (l *line) over(dial rpc.Dialer) rpc.Dialer {
	return func(ctx context.Context, address string) (net.Conn, error) {
		conn, err := dial(ctx, address)
		if err != nil {
			return nil, err
		}
		c := &lineConn{Conn: conn, line: l, opened: time.Now()}
		c.closed, c.close = context.WithCancel(context.Background())
		return c, nil
	}
}

func (c *lineConn) Read(b []byte) (int, error) {
	limit := c.line.down
	if limit != nil {
		b = b[:min(len(b), limit.Burst())]
	}
	n, err := c.Conn.Read(b)
	c.line.bytes.Add(int64(n))
	if n > 0 && !c.opened.IsZero() {
		c.line.noteRoundTrip(time.Since(c.opened))
		c.opened = time.Time{}
	}
	if limit != nil && limit.WaitN(c.closed, n) != nil {
		return 0, net.ErrClosed
	}
	return n, err
}

func (c *lineConn) Write(b []byte) (written int, err error) {
	c.line.bytes.Add(int64(len(b)))
	limit := c.line.up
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

func (c *lineConn) Close() error {
	c.close()
	return c.Conn.Close()
}

// leastBandwidth is the slowest line that is tested, in bytes a second.
const leastBandwidth = 32_000 / 8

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
	case number*bytes < leastBandwidth:
		return 0, errors.New("want at least 32kbit/s")
	}
	return number * bytes, nil
}

// limit caps each direction of the line, over all connections. It is called before the first one.
func (l *line) limit(perSecond float64) {
	if perSecond > 0 {
		burst := int(min(max(perSecond/50, 1400), 1<<20)) // 20 ms, or a packet
		l.up = rate.NewLimiter(rate.Limit(perSecond), burst)
		l.down = rate.NewLimiter(rate.Limit(perSecond), burst)
	}
}

// Busy returns how long the coordinators say that their answers may take.
func (c *Client) Busy() time.Duration {
	_, busy := c.line.state()
	return busy
}
