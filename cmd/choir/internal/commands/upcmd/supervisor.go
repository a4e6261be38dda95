package upcmd

import (
	"context"
	"io"
	"slices"
	"sync"
)

// supervisor are the coordinator, the nodes and the console of one process. If one fails, all end.
type supervisor struct {
	fail    context.CancelCauseFunc
	stops   []func() // each ends a part, and waits for it
	closers []io.Closer
}

// run calls start, and waits until ctx ends or a part fails. Then it ends the parts, the newest
// first, so that nodes can still say goodbye to their coordinator. It returns nil if ctx ended.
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
		_ = c.Close() // logs, and ports that their part may have closed
	}
	if ctx.Err() != nil {
		return nil
	}
	return context.Cause(running)
}

// spawn starts parts that end together.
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
