package simulate

import (
	"context"
	"fmt"

	"choir.example/fedavg"
)

// roundState is what the testbed knows of a round.
type roundState struct {
	number    int
	available map[string]bool // by name
	sampled   map[string]sampledNode
	collusion *collusion // nil if no Byzantine node takes part

	expected []string // nodes whose updates will count, in order of names
	// those of expected that have computed their update, or had sent it before the run was
	// interrupted
	computed map[string]bool
	failed   map[string]error // errors of those of expected that could not compute their update
}

// failure returns why the round makes no model, or nil if that is still open. It reports the first
// failure in order of names, once all nodes before it have an update, so the report does not depend
// on timing.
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

// record notes that a node has an update in a round, or why it has none.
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

// waitForEnd waits for the end of the run.
func waitForEnd(ctx context.Context) (*fedavg.Update, error) {
	<-ctx.Done()
	return nil, ctx.Err()
}

// failRoundOnError wraps forge so that its error ends the round. It returns nil if forge is nil, as
// for an honest node.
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

// isOver reports whether a later round is open. The caller holds mu.
func (b *testbed) isOver(round int) bool {
	for later := range b.rounds {
		if later > round {
			return true
		}
	}
	return false
}

// markCounted notes that the updates of nodes count in a round, unless a later round is open.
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
