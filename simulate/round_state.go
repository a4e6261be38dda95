package simulate

import (
	"context"
	"fmt"

	"choir.example/fedavg"
)

// roundState is the testbed's state for one round.
type roundState struct {
	number    int
	available map[string]bool // by node name
	sampled   map[string]sampledNode
	collusion *collusion // nil if no Byzantine node participates

	expected []string // nodes whose updates will be counted, sorted by name
	// computed is true for each expected node that has computed its update, or had already sent it
	// before the run was interrupted.
	computed map[string]bool
	failed   map[string]error // errors of expected nodes that failed to compute their update
}

// failure returns the reason why the round produces no model, or nil if no failure is known yet. It
// reports the first failed node in name order. To keep the result independent of timing, it reports
// that node only once all nodes that sort before it have computed their updates.
func (c *roundState) failure() error {
	if len(c.failed) == 0 {
		return nil
	}
	for _, name := range c.expected {
		if err := c.failed[name]; err != nil {
			return fmt.Errorf("%s: %w", name, err)
		}
		if !c.computed[name] {
			return nil
		}
	}
	return nil
}

// record records that a node has computed its update for a round, or that it failed with err.
func (b *testbed) record(c *roundState, name string, err error) {
	b.mu.Lock()
	if err == nil {
		c.computed[name] = true
	} else if !c.computed[name] {
		c.failed[name] = err
	}
	verdict := c.failure()
	b.mu.Unlock()
	if verdict != nil {
		b.onFailure(c.number, verdict)
	}
}

// waitForEnd blocks until ctx is cancelled at the end of the run.
func waitForEnd(ctx context.Context) (*fedavg.Update, error) {
	<-ctx.Done()
	return nil, ctx.Err()
}

// failRoundOnError wraps the function that forges a Byzantine node's update, so that an error from
// it fails the round. An honest node has no such function (nil), and the result is then nil too.
func (b *testbed) failRoundOnError(
	c *roundState, forge func(ctx context.Context) (*fedavg.Update, error),
) func(ctx context.Context) (*fedavg.Update, error) {
	if forge == nil {
		return nil
	}
	return func(ctx context.Context) (*fedavg.Update, error) {
		u, err := forge(ctx)
		if err == nil || ctx.Err() != nil {
			return u, err
		}
		b.onFailure(c.number, err)
		return waitForEnd(ctx)
	}
}

// isOver reports whether a round is over, that is, whether a later round has opened. The caller
// holds mu.
func (b *testbed) isOver(round int) bool {
	for later := range b.rounds {
		if later > round {
			return true
		}
	}
	return false
}

// markCounted records that the given nodes' updates were counted in a round. It does nothing if a
// later round has opened.
func (b *testbed) markCounted(round int, nodes []string) {
	b.mu.Lock()
	if b.isOver(round) {
		b.mu.Unlock()
		return
	}
	c := b.round(round)
	b.mu.Unlock()
	for _, name := range nodes {
		b.record(c, name, nil)
	}
}
