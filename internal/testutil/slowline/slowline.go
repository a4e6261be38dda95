// Package slowline gives tests a shop's line: slow, late, and sometimes cut. It needs no socket of its
// own, so it works in virtual time and in a relay between real processes.
package slowline

import (
	"context"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"choir.example/internal/platform/pause"
	"choir.example/internal/rpc"
	"google.golang.org/grpc/test/bufconn"
)

// packetSize is how many bytes arrive at once.
const packetSize = 1400

// Shape says how good a line is. The zero value is a perfect line.
type Shape struct {
	Up, Down  int // kbit/s; 0: no limit
	RoundTrip time.Duration
}

// Traffic is what a line has carried.
type Traffic struct{ Up, Down, Connections int }

// Link is one machine's line, which all its connections share. The zero value is ready.
type Link struct {
	mu         sync.Mutex // guards the fields below
	shape      Shape
	traffic    Traffic
	idleAt     [2]time.Time // when each direction has sent what it began
	downUntil  time.Time    // end of an outage
	blackholes atomic.Int64 // counts the calls of Blackhole
	cuts       map[net.Conn]context.CancelFunc
}

// Set changes the shape, also for open connections, and starts the count of traffic anew.
func (l *Link) Set(s Shape) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.shape, l.traffic = s, Traffic{}
}

// Traffic returns what the line has carried since Set.
func (l *Link) Traffic() Traffic {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.traffic
}

// Cut breaks all connections, drops their bytes under way, and refuses new ones for some time.
func (l *Link) Cut(outage time.Duration) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.downUntil = time.Now().Add(outage)
	for _, cut := range l.cuts {
		cut()
	}
}

// Blackhole drops all later bytes of the open connections, like a router that has restarted.
func (l *Link) Blackhole() { l.blackholes.Add(1) }

// Relay relays between the machine's end of a connection and the far one. It closes both, and
// returns, when either has ended or the line is cut. The first bytes wait a round trip, for TCP's
// handshake.
func (l *Link) Relay(near, far net.Conn) {
	ctx, cut := context.WithCancel(context.Background())
	l.mu.Lock()
	if l.cuts == nil {
		l.cuts = map[net.Conn]context.CancelFunc{}
	}
	l.cuts[near] = cut
	l.traffic.Connections++
	if time.Now().Before(l.downUntil) {
		cut()
	}
	handshake := l.shape.RoundTrip
	l.mu.Unlock()
	var wg sync.WaitGroup
	pause.For(ctx, handshake)
	if ctx.Err() == nil {
		for direction, ends := range [][2]net.Conn{{near, far}, {far, near}} {
			inFlight := make(chan delayedPacket, 1024)
			wg.Go(func() { l.send(ctx, direction, ends[0], inFlight) })
			wg.Go(func() { deliver(ctx, inFlight, ends[1]); cut() })
		}
	}
	<-ctx.Done()
	_, _ = near.Close(), far.Close()
	wg.Wait()
	l.mu.Lock()
	defer l.mu.Unlock()
	delete(l.cuts, near)
}

// delayedPacket is a packet under way.
type delayedPacket struct {
	data        []byte
	arrivalTime time.Time
}

func (l *Link) send(
	ctx context.Context, direction int, from net.Conn, inFlight chan<- delayedPacket,
) {
	defer close(inFlight)
	for known := l.blackholes.Load(); ; {
		data := make([]byte, packetSize)
		n, err := from.Read(data)
		if err != nil {
			return
		}
		if l.blackholes.Load() != known {
			continue
		}
		sent, delay := l.reserve(direction, n)
		if wait := time.Until(sent); wait > 0 && pause.For(ctx, wait) != nil {
			return
		}
		select {
		case inFlight <- delayedPacket{data[:n], sent.Add(delay)}:
		case <-ctx.Done():
			return
		}
	}
}

// reserve returns when a packet has left, and how long it travels then.
func (l *Link) reserve(direction, bytes int) (sent time.Time, delay time.Duration) {
	l.mu.Lock()
	defer l.mu.Unlock()
	rate, count := l.shape.Up, &l.traffic.Up
	if direction == 1 {
		rate, count = l.shape.Down, &l.traffic.Down
	}
	*count += bytes
	if now := time.Now(); l.idleAt[direction].Before(now) {
		l.idleAt[direction] = now
	}
	l.idleAt[direction] = l.idleAt[direction].Add(TransferTime(bytes, rate))
	return l.idleAt[direction], l.shape.RoundTrip / 2
}

func deliver(ctx context.Context, inFlight <-chan delayedPacket, to net.Conn) {
	for f := range inFlight {
		if wait := time.Until(f.arrivalTime); wait > 0 && pause.For(ctx, wait) != nil {
			return
		}
		if _, err := to.Write(f.data); err != nil {
			return
		}
	}
}

// TransferTime returns how long some bytes take at a rate in kbit/s; 0 without a limit.
func TransferTime(bytes, rate int) time.Duration {
	if rate == 0 {
		return 0
	}
	return time.Duration(bytes) * 8 * time.Millisecond / time.Duration(rate)
}

// WrapDialer returns a dialer whose connections go over the line.
func (l *Link) WrapDialer(dial rpc.Dialer) rpc.Dialer {
	return func(ctx context.Context, address string) (net.Conn, error) {
		far, err := dial(ctx, address)
		if err != nil {
			return nil, err
		}
		kernel := bufconn.Listen(64 << 10) // a socket's buffer
		go func() {
			near, _ := kernel.Accept()
			l.Relay(near, far)
		}()
		return kernel.Dial()
	}
}
