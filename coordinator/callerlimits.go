package coordinator

import (
	"context"
	"sync"

	choirv1 "choir.example/proto/choir/v1"

	"choir.example/coordinator/internal/cluster"
	"choir.example/privacy/seal"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// Limits on the number of concurrent calls that one caller may have at one coordinator. A
// well-behaved node has one poll and one upload in progress. After a connection breaks, the node's
// old calls may stay open here for a while, so the limits allow for extra calls.
const (
	maxPollsPerCaller   = 4
	maxUploadsPerCaller = 2
	maxCallsPerCaller   = 32
	// A node keeps one secure aggregation stream (the Exchange RPC) open for each masked job. These
	// streams have a separate limit so that they cannot block the node's other calls.
	maxExchangesPerCaller = 64
	// All callers without a certificate share one allowance. Their addresses say nothing, because a
	// whole fleet may be behind one proxy.
	maxAnonymousCalls = 1024
)

// callerLimits tracks the calls and upload bytes that each caller has in progress.
type callerLimits struct {
	mu    sync.Mutex // guards the fields below
	calls map[string]int
	bytes map[string]int64
	// enrolmentLocks holds one lock per name, so that a caller's repeated requests take turns.
	enrolmentLocks map[string]chan struct{}
	// lockUsers counts the callers that hold or wait for each enrolment lock. A lock is deleted
	// when its count reaches 0.
	lockUsers map[string]int
}

func newCallerLimits() *callerLimits {
	return &callerLimits{calls: map[string]int{}, bytes: map[string]int64{},
		enrolmentLocks: map[string]chan struct{}{}, lockUsers: map[string]int{}}
}

// acquireCall registers a call. It rejects the call if the caller already has the maximum number of
// calls (limit) in progress.
func (l *callerLimits) acquireCall(who string, limit int) (leave func(), err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.calls[who] >= limit {
		return nil, status.Errorf(codes.ResourceExhausted,
			"%s has reached the limit of %d concurrent calls; try again later", who, limit)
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

// acquireBytes registers an upload of n bytes. It rejects the upload if the node has other uploads
// in progress and the total would exceed limit.
func (l *callerLimits) acquireBytes(node string, n, limit int64) (done func(), err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.bytes[node] > 0 && l.bytes[node]+n > limit {
		return nil, status.Errorf(codes.ResourceExhausted,
			"node %s is already uploading %d bytes; another %d would exceed the limit of %d",
			node, l.bytes[node], n, limit)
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

// lockEnrolment acquires the enrolment lock of a name, so that only one enrolment of that name runs
// at a time.
func (l *callerLimits) lockEnrolment(ctx context.Context, name string) (done func(), err error) {
	l.mu.Lock()
	lane, ok := l.enrolmentLocks[name]
	if !ok {
		lane = make(chan struct{}, 1)
		l.enrolmentLocks[name] = lane
	}
	l.lockUsers[name]++
	l.mu.Unlock()
	leave := func() {
		l.mu.Lock()
		defer l.mu.Unlock()
		if l.lockUsers[name]--; l.lockUsers[name] == 0 {
			delete(l.lockUsers, name)
			delete(l.enrolmentLocks, name)
		}
	}
	select {
	case lane <- struct{}{}:
		return func() { <-lane; leave() }, nil
	case <-ctx.Done():
		leave()
		return nil, status.Errorf(codes.ResourceExhausted,
			"another enrolment of %s is in progress; try again later", name)
	}
}

// admitCall counts a call against the limits of its caller.
func (c *Coordinator) admitCall(ctx context.Context, method string) (leave func(), err error) {
	id := caller(ctx)
	switch {
	// Calls from other coordinators are not limited. There are only a few coordinators, they are
	// authenticated, and they make many calls at once when they replicate batches of updates.
	case id.Role == seal.RoleCoordinator:
		return func() {}, nil
	case id.Role == seal.RoleNone:
		return c.limits.acquireCall("the group of callers without a certificate", maxAnonymousCalls)
	case method == choirv1.Nodes_Poll_FullMethodName:
		return c.limits.acquireCall(cluster.CallerName(id)+" (polls)", maxPollsPerCaller)
	case method == choirv1.Nodes_Upload_FullMethodName:
		return c.limits.acquireCall(cluster.CallerName(id)+" (uploads)", maxUploadsPerCaller)
	case method == choirv1.Masking_Exchange_FullMethodName:
		return c.limits.acquireCall(cluster.CallerName(id)+" (secure aggregation)", maxExchangesPerCaller)
	}
	return c.limits.acquireCall(cluster.CallerName(id), maxCallsPerCaller)
}
