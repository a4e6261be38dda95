// Package disk guards a coordinator's directory. Only one process may use it, nothing is written
// after the coordinator was killed, and disk errors are logged at a limited rate.
//
// It does not decide what is stored.
package disk

import (
	"errors"
	"sync"
	"sync/atomic"
)

// ErrKilled is returned by every write after Kill.
var ErrKilled = errors.New("coordinator was killed")

// Gate controls writes to a coordinator's directory. After Kill has returned, nothing more is
// written.
type Gate struct {
	closed atomic.Bool
	Writes sync.RWMutex // each write holds the read lock
}

// Kill refuses all further writes and waits for those under way, as if the power failed just after
// them.
func (g *Gate) Kill() {
	g.closed.Store(true)
	g.Writes.Lock()
	defer g.Writes.Unlock()
}

// Write calls f, which changes the directory, unless the gate is closed. Calls must not be nested.
func (g *Gate) Write(f func() error) error {
	g.Writes.RLock()
	defer g.Writes.RUnlock()
	if err := g.Check(); err != nil {
		return err
	}
	return f()
}

// Check returns ErrKilled after Kill.
func (g *Gate) Check() error {
	if g.closed.Load() {
		return ErrKilled
	}
	return nil
}

// ScrubRate is how many bytes per second are read to find damage.
const ScrubRate = 8 << 20
