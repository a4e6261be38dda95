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
	maxPollsPerCaller   = 4
	maxUploadsPerCaller = 2
	maxCallsPerCaller   = 32
	// a node holds one exchange for each masked job; they must not use up its other calls
	maxExchangesPerCaller = 64
	maxAnonymousCalls     = 16 // calls of one address without a certificate
)

// callerLimits counts what each identity has under way.
type callerLimits struct {
	mu             sync.Mutex // guards the fields below
	calls          map[string]int
	bytes          map[string]int64
	enrolmentLocks map[string]chan struct{} // by address: one enrolment at a time
	lockUsers      map[string]int           // waiting for a lane, or in it
}

func newCallerLimits() *callerLimits {
	return &callerLimits{calls: map[string]int{}, bytes: map[string]int64{},
		enrolmentLocks: map[string]chan struct{}{}, lockUsers: map[string]int{}}
}

// acquireCall counts a call of an identity, and refuses it if too many are under way.
func (l *callerLimits) acquireCall(who string, limit int) (leave func(), err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.calls[who] >= limit {
		return nil, status.Errorf(codes.ResourceExhausted,
			"%s has %d calls under way, which is the limit; try again", who, limit)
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

// acquireBytes counts the bytes that a node is uploading.
func (l *callerLimits) acquireBytes(node string, n, limit int64) (done func(), err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.bytes[node] > 0 && l.bytes[node]+n > limit {
		return nil, status.Errorf(codes.ResourceExhausted,
			"node %s has %d bytes under way; %d more would pass %d", node, l.bytes[node], n, limit)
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

// lockEnrolment waits until no other enrolment of the address is under way.
func (l *callerLimits) lockEnrolment(ctx context.Context, address string) (done func(), err error) {
	l.mu.Lock()
	lane, ok := l.enrolmentLocks[address]
	if !ok {
		lane = make(chan struct{}, 1)
		l.enrolmentLocks[address] = lane
	}
	l.lockUsers[address]++
	l.mu.Unlock()
	leave := func() {
		l.mu.Lock()
		defer l.mu.Unlock()
		if l.lockUsers[address]--; l.lockUsers[address] == 0 {
			delete(l.lockUsers, address)
			delete(l.enrolmentLocks, address)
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
		return c.limits.acquireCall("address "+hostOf(ctx), maxAnonymousCalls)
	case method == choirv1.Nodes_Poll_FullMethodName:
		return c.limits.acquireCall(cluster.CallerName(id)+", polling,", maxPollsPerCaller)
	case method == choirv1.Nodes_Upload_FullMethodName:
		return c.limits.acquireCall(cluster.CallerName(id)+", uploading,", maxUploadsPerCaller)
	case method == choirv1.Masking_Exchange_FullMethodName:
		return c.limits.acquireCall(cluster.CallerName(id)+", exchanging,", maxExchangesPerCaller)
	}
	return c.limits.acquireCall(cluster.CallerName(id), maxCallsPerCaller)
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
