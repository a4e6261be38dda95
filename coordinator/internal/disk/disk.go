// Package disk controls access to a coordinator's directory. [Lock] ensures that only one process
// uses the directory, and [Gate] ensures that nothing is written after the coordinator has been
// killed. The package also has helpers to shred files and to log disk errors at a limited rate.
//
// The files in the directory are defined elsewhere, by the coordinator package and its other
// internal packages.
package disk

import (
	"errors"
	"sync"
	"sync/atomic"
)

// ErrKilled is returned by every write after Kill.
var ErrKilled = errors.New("coordinator was killed")

// Gate lets Coordinator.Kill stop all writes to a coordinator's directory, to simulate a power
// failure. Writes go through Gate.Write, and nothing more is written after Gate.Kill has returned.
type Gate struct {
	closed atomic.Bool
	// Writes is read-locked during each write. Kill takes the write lock to wait for the writes in
	// progress.
	Writes sync.RWMutex
}

// Kill rejects all further writes and waits for writes in progress to finish. The effect is like a
// power failure just after those writes.
func (g *Gate) Kill() {
	g.closed.Store(true)
	g.Writes.Lock()
	defer g.Writes.Unlock()
}

// Write calls f, which modifies the directory. After Kill it returns ErrKilled instead. Calls must
// not be nested.
func (g *Gate) Write(f func() error) error {
	g.Writes.RLock()
	defer g.Writes.RUnlock()
	if err := g.Check(); err != nil {
		return err
	}
	return f()
}

// Check returns ErrKilled if Kill has been called, and nil otherwise.
func (g *Gate) Check() error {
	if g.closed.Load() {
		return ErrKilled
	}
	return nil
}

// ScrubRate is the rate, in bytes per second, at which stored data is read to check it for
// corruption.
const ScrubRate = 8 << 20
