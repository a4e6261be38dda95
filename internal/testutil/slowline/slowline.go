// Package slowline simulates a poor network link for tests, with limited bandwidth, latency and
// outages. It opens no sockets of its own, so it works both in virtual time and in a relay between
// real processes.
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

// packetSize is the maximum number of bytes delivered at once.
const packetSize = 1400

// Shape describes the bandwidth and latency of a link. The zero value means unlimited bandwidth and
// no latency.
type Shape struct {
	Up, Down  int // bandwidth in kbit/s; 0 means unlimited
	RoundTrip time.Duration
}

// Traffic counts the bytes in each direction and the connections that a link has carried.
type Traffic struct{ Up, Down, Connections int }

// Link is the network link of one machine, shared by all its connections. The zero value is ready
// to use.
type Link struct {
	mu        sync.Mutex // guards the fields below
	shape     Shape
	traffic   Traffic
	idleAt    [2]time.Time // when each direction finishes sending its queued packets
	downUntil time.Time    // end of the current outage
	// blackholes counts the calls to Blackhole. A connection drops all its data once this count
	// differs from the value at the connection's start.
	blackholes atomic.Int64
	cuts       map[net.Conn]context.CancelFunc
}

// Set changes the link's shape, including for open connections, and resets the traffic counters.
func (l *Link) Set(s Shape) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.shape, l.traffic = s, Traffic{}
}

// Traffic returns the traffic since the last call to Set.
func (l *Link) Traffic() Traffic {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.traffic
}

// Cut closes all connections, drops the data in flight, and rejects new connections for the
// duration of the outage.
func (l *Link) Cut(outage time.Duration) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.downUntil = time.Now().Add(outage)
	for _, cut := range l.cuts {
		cut()
	}
}

// Blackhole silently drops all further data on the open connections, like a router that has
// restarted.
func (l *Link) Blackhole() { l.blackholes.Add(1) }

// Relay copies data over the link between the two ends of a connection: the machine's end (near)
// and the remote end (far). When either end closes or the link is cut, Relay closes both and
// returns. The first bytes are delayed by one round trip to simulate the TCP handshake.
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

// delayedPacket is a packet in flight.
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

// reserve queues a packet of the given size on the link (direction 0 is up, 1 is down). It returns
// the time at which the packet will have been sent, and how long the packet then takes to arrive.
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

// TransferTime returns the time needed to transfer the given number of bytes at the given rate in
// kbit/s. A rate of 0 means unlimited, and gives a time of 0.
func TransferTime(bytes, rate int) time.Duration {
	if rate == 0 {
		return 0
	}
	return time.Duration(bytes) * 8 * time.Millisecond / time.Duration(rate)
}

// WrapDialer returns a dialer whose connections go through the link.
func (l *Link) WrapDialer(dial rpc.Dialer) rpc.Dialer {
	return func(ctx context.Context, address string) (net.Conn, error) {
		far, err := dial(ctx, address)
		if err != nil {
			return nil, err
		}
		kernel := bufconn.Listen(64 << 10) // simulates the kernel's socket buffer
		go func() {
			near, _ := kernel.Accept()
			l.Relay(near, far)
		}()
		return kernel.Dial()
	}
}
