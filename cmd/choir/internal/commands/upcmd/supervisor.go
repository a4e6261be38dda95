package upcmd

import (
	"context"
	"io"
	"slices"
	"sync"
)

// supervisor runs the components of one process: the coordinator, the nodes and the console. If a
// component fails, the supervisor stops all of them.
type supervisor struct {
	fail    context.CancelCauseFunc
	stops   []func() // Each function stops one component and waits for it to exit.
	closers []io.Closer
}

// run calls start, and waits until ctx is cancelled or a component fails. It then stops the
// components in reverse order, so that nodes can still notify their coordinator. It returns nil if
// ctx was cancelled.
func (p *supervisor) run(ctx context.Context, start func(context.Context) error) error {
	running, fail := context.WithCancelCause(ctx)
	p.fail = fail
	if err := start(running); err != nil {
		fail(err)
	}
	<-running.Done()
	for _, stop := range slices.Backward(p.stops) {
		stop()
	}
	for _, c := range p.closers {
		// Errors are ignored, because c is either a log file or a listener that may already be
		// closed.
		_ = c.Close()
	}
	if ctx.Err() != nil {
		return nil
	}
	return context.Cause(running)
}

// spawn starts a group of components that will be stopped together.
func (p *supervisor) spawn(ctx context.Context, runs ...func(context.Context) error) {
	ctx, cancel := context.WithCancel(context.WithoutCancel(ctx))
	var wg sync.WaitGroup
	for _, run := range runs {
		wg.Go(func() {
			if err := run(ctx); err != nil {
				p.fail(err)
			}
		})
	}
	p.stops = append(p.stops, func() {
		cancel()
		wg.Wait()
	})
}

func (p *supervisor) closeOnExit(c io.Closer) { p.closers = append(p.closers, c) }
