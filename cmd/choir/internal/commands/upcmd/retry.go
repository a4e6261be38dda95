package upcmd

import (
	"context"
	"errors"
	"fmt"
	"time"

	"choir.example/cmd/choir/internal/localnode"
	"choir.example/internal/platform/pause"
	"choir.example/node"
	"choir.example/privacy/seal"
)

// The pause before a failed node is started again doubles from firstRetry to maxRetry.
const (
	firstRetry = 5 * time.Second
	maxRetry   = time.Minute
)

// errPermanent marks the failure of a node that has left, has moved or has lost its files. A retry
// could open a directory into which the owner is still copying a backup.
var errPermanent = errors.New("the node is not retried")

// isRetried reports whether choir up starts a node again after this failure. It does not ask for a
// passphrase again.
func isRetried(err error) bool {
	return err != nil && !errors.Is(err, errPermanent) && !errors.Is(err, seal.ErrPassphrase) &&
		!errors.Is(err, seal.ErrUnseal)
}

// keepRunning runs a shop's node, and starts it again after each failure. n is nil if the first
// attempt to open the node has failed. `settle` is called when the first run has ended.
func (d *deployment) keepRunning(ctx context.Context, s *shop, n *node.Node, settle func()) error {
	for delay := firstRetry; ctx.Err() == nil; delay = min(2*delay, maxRetry) {
		if n != nil {
			err := d.runNode(ctx, s, n)
			settle()
			if err != nil {
				return err
			}
		}
		if !isRetried(s.failure) {
			return nil
		}
		n = d.retry(ctx, s, delay)
	}
	if n != nil {
		return n.Close()
	}
	return nil
}

// retry waits, and then opens a node that has failed. It returns nil if that fails too.
func (d *deployment) retry(ctx context.Context, s *shop, delay time.Duration) *node.Node {
	if localnode.IsBusy(s.failure) {
		// The attempt below reports any error.
		_ = localnode.OpenWhenFree(ctx, s.config.Dir, func() {}, func() error { return nil })
	} else if pause.For(ctx, delay) != nil {
		return nil
	}
	end, err := d.takeTurn(ctx)
	if err != nil {
		return nil
	}
	defer end()
	n, err := d.reopen(ctx, s)
	switch {
	case err == nil:
		d.printf("node %s has started, and listens on %s", s.Name, s.config.HTTP)
	case ctx.Err() == nil && err.Error() != s.failure.Error():
		d.warnShopNotStarted(s, err)
	}
	s.failure = err
	return n
}

// reopen performs the start-up steps that a shop has missed, and opens its node.
func (d *deployment) reopen(ctx context.Context, s *shop) (*node.Node, error) {
	if err := d.prepareNode(ctx, s); err != nil {
		return nil, err
	}
	if !s.ready {
		for _, j := range d.tableJobs() {
			if err := j.syncTable(ctx, s, j.reimports(s)); err != nil && ctx.Err() == nil {
				d.warn(fmt.Errorf("shop %s: %w", j.subject(s), err))
			}
		}
		s.ready = true
	}
	return openNode(d.folder.NodeConfig(s.Name), &s.config, s.deps, d.t.Err)
}

// takeTurn waits until no other goroutine uses the deployment's state and jobs, or the shops'
// settings. The caller must call `end`.
func (d *deployment) takeTurn(ctx context.Context) (end func(), err error) {
	select {
	case d.turn <- struct{}{}:
		return func() { <-d.turn }, nil
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}
