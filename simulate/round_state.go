package simulate

import (
	"context"
	"fmt"

	"choir.example/fedavg"
)

// roundState tracks one round of an experiment that runs real nodes. It records which nodes should
// participate, and which have computed their updates.
type roundState struct {
	number int
	// available holds the names of the nodes that the coordinators may sample.
	available map[string]bool
	sampled   map[string]sampledNode
	// collusion shares the round's updates with the Byzantine nodes. It is nil if no Byzantine node
	// participates.
	collusion *collusion

	// expected lists the nodes that should compute an update in this round, sorted by name.
	expected []string
	// computed is true for each node that has computed its update for this round. In a resumed run,
	// this includes the nodes that sent their updates before the interruption.
	computed map[string]bool
	failed   map[string]error // errors of expected nodes that failed to compute their update
}

// failure returns the error of the first failed node, in name order. It returns nil if no node has
// failed, or if a node earlier in that order is still computing its update. The result therefore
// does not depend on the timing of the failures.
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

// record stores the outcome of a node's work in a round: either the node computed its update, or it
// failed with err.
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

// waitForEnd blocks until ctx is cancelled at the end of the run. A node calls it after a failure,
// instead of sending an update.
func waitForEnd(ctx context.Context) (*fedavg.Update, error) {
	<-ctx.Done()
	return nil, ctx.Err()
}

// failRoundOnError wraps the function that computes a Byzantine node's malicious update (`forge`).
// If that function fails, the wrapper reports the round as failed and blocks until the run ends.
// failRoundOnError returns nil if `forge` is nil, which is the case for an honest node.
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

// markCounted records that the coordinators have already accepted the given nodes' updates in a
// round. It does nothing if a later round has opened.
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
