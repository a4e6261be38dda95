package coordinator

import (
	"context"
	"net"
	"strings"
	"sync"

	choirv1 "choir.example/proto/choir/v1"

	"choir.example/coordinator/internal/cluster"
	"choir.example/privacy/seal"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/peer"
	"google.golang.org/grpc/status"
)

// What one identity may have under way at a coordinator at once. A correct node has one poll and
// one upload. A connection that broke unnoticed may leave another of each.
const (
	pollsEach   = 4
	uploadsEach = 2
	callsEach   = 32
	// a node holds one exchange for each masked job; they must not use up its other calls
	exchangesEach = 64
	strangers     = 16 // calls of one address without a certificate
)

// limits counts what each identity has under way.
type limits struct {
	mu    sync.Mutex // guards the fields below
	calls map[string]int
	bytes map[string]int64
	lanes map[string]chan struct{} // by address: one enrolment at a time
	users map[string]int           // waiting for a lane, or in it
}

func newLimits() *limits {
	return &limits{calls: map[string]int{}, bytes: map[string]int64{},
		lanes: map[string]chan struct{}{}, users: map[string]int{}}
}

// enter counts a call of an identity, and refuses it if too many are under way.
func (l *limits) enter(who string, most int) (leave func(), err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.calls[who] >= most {
		return nil, status.Errorf(codes.ResourceExhausted,
			"%s has %d calls under way, which is the limit; try again", who, most)
	}
	l.calls[who]++
	return func() {
		l.mu.Lock()
		defer l.mu.Unlock()
		if l.calls[who]--; l.calls[who] == 0 {
			delete(l.calls, who)
		}
	}, nil
}

// carry counts the bytes that a node is uploading.
func (l *limits) carry(node string, n, most int64) (done func(), err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.bytes[node] > 0 && l.bytes[node]+n > most {
		return nil, status.Errorf(codes.ResourceExhausted,
			"node %s has %d bytes under way; %d more would pass %d", node, l.bytes[node], n, most)
	}
	l.bytes[node] += n
	return func() {
		l.mu.Lock()
		defer l.mu.Unlock()
		if l.bytes[node] -= n; l.bytes[node] == 0 {
			delete(l.bytes, node)
		}
	}, nil
}

// alone waits until no other enrolment of the address is under way.
func (l *limits) alone(ctx context.Context, address string) (done func(), err error) {
	l.mu.Lock()
	lane, ok := l.lanes[address]
	if !ok {
		lane = make(chan struct{}, 1)
		l.lanes[address] = lane
	}
	l.users[address]++
	l.mu.Unlock()
	leave := func() {
		l.mu.Lock()
		defer l.mu.Unlock()
		if l.users[address]--; l.users[address] == 0 {
			delete(l.users, address)
			delete(l.lanes, address)
		}
	}
	select {
	case lane <- struct{}{}:
		return func() { <-lane; leave() }, nil
	case <-ctx.Done():
		leave()
		return nil, status.Errorf(codes.ResourceExhausted,
			"another enrolment from %s is under way; try again", address)
	}
}

// admitCall counts a call against the limits of its caller.
func (c *Coordinator) admitCall(ctx context.Context, method string) (leave func(), err error) {
	id := caller(ctx)
	switch {
	case id.Role == seal.RoleCoordinator: // batches come in bursts; the voters are few and known
		return func() {}, nil
	case id.Role == seal.RoleNone:
		return c.limits.enter("address "+hostOf(ctx), strangers)
	case method == choirv1.Nodes_Poll_FullMethodName:
		return c.limits.enter(cluster.CallerName(id)+", polling,", pollsEach)
	case method == choirv1.Nodes_Upload_FullMethodName:
		return c.limits.enter(cluster.CallerName(id)+", uploading,", uploadsEach)
	case method == choirv1.Masking_Exchange_FullMethodName:
		return c.limits.enter(cluster.CallerName(id)+", exchanging,", exchangesEach)
	}
	return c.limits.enter(cluster.CallerName(id), callsEach)
}

// hostOf is the address a call comes from, without the port.
func hostOf(ctx context.Context) string {
	p, ok := peer.FromContext(ctx)
	if !ok {
		return ""
	}
	host, _, err := net.SplitHostPort(p.Addr.String())
	if err != nil {
		return p.Addr.String()
	}
	return strings.ToLower(host)
}
