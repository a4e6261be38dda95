package cluster

import (
	"slices"

	"choir.example/internal/platform/sockets"
	"choir.example/privacy/seal"
)

// Connections are limited by caller, not in total, so that a fleet may have any size. Handshakes in
// progress and callers without a certificate share one allowance. It is large, so that many nodes
// can reconnect at once.
const (
	maxAnonymousConnections = 8192
	maxConnectionsPerCaller = 256
)

// caller identifies a certificate's holder. The zero value stands for all who have shown none.
type caller struct {
	role seal.Role
	name string
}

// anonymousLimit leaves half of the process's open files to others.
func anonymousLimit() int { return int(min(sockets.Limit()/2, maxAnonymousConnections)) }

// countFor counts an accepted connection for a caller. If the caller has too many, it closes the
// oldest, so that stalled connections never lock out a new one. Coordinators have no limit.
func (w *Wire) countFor(t *trackedConn, who caller) {
	limit := maxConnectionsPerCaller
	if who.role == seal.RoleNone {
		limit = w.maxAnonymous
	}
	var oldest *trackedConn
	w.mu.Lock()
	w.uncount(t)
	if w.conns[t] && who.role != seal.RoleCoordinator {
		t.caller = who
		w.callers[who] = append(w.callers[who], t)
		if len(w.callers[who]) > limit {
			oldest = w.callers[who][0]
			w.uncount(oldest)
		}
	}
	w.mu.Unlock()
	if oldest != nil {
		_ = oldest.Close()
	}
}

// uncount removes a connection from its caller's list, if it is there. w.mu must be held.
func (w *Wire) uncount(t *trackedConn) {
	open := slices.DeleteFunc(w.callers[t.caller], func(o *trackedConn) bool { return o == t })
	w.callers[t.caller] = open
	if len(open) == 0 {
		delete(w.callers, t.caller)
	}
}
