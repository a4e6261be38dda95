// Package tasks runs a group of background goroutines that share one context and stop together. It
// neither restarts goroutines nor collects their errors.
//
// The coordinator owns the Group. The `rounds` package and the blob store start goroutines in it
// with Spawn.
package tasks

import (
	"context"
	"sync"
)

// Group is a set of goroutines with a common context.
type Group struct {
	mu  sync.Mutex // guards ctx
	ctx context.Context
	wg  sync.WaitGroup
}

// Begin sets the context of the group's goroutines.
func (g *Group) Begin(ctx context.Context) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.ctx = ctx
}

// Spawn runs f in a new goroutine. It does nothing before Begin has been called or after the
// context has been cancelled.
func (g *Group) Spawn(f func(ctx context.Context)) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.ctx == nil || g.ctx.Err() != nil {
		return
	}
	ctx := g.ctx
	g.wg.Go(func() { f(ctx) })
}

// Wait waits for all goroutines to return. The context must have been cancelled first, so that no
// new goroutines start.
func (g *Group) Wait() {
	g.mu.Lock()
	g.ctx = nil
	g.mu.Unlock()
	g.wg.Wait()
}
