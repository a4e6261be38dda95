package coordinator

import (
	"context"
	"time"

	"choir.example/internal/platform/pause"
	"choir.example/internal/state"
)

const reconcileRetry = time.Second

// reconcile keeps the Raft configuration in line with the roster while this coordinator is the
// leader. A removed coordinator loses its vote immediately. A new coordinator first replicates the
// log, and gets a vote once it has caught up.
func (c *Coordinator) reconcile(ctx context.Context) {
	lastReported := ""
	for ctx.Err() == nil {
		changed := c.replica.Changed()
		pending, err := c.replica.ReconcileVoters(func(v state.Coordinator) (uint64, bool) {
			return c.peers.Applied(ctx, v)
		})
		if err != nil && ctx.Err() == nil && lastReported != err.Error() {
			lastReported = err.Error()
			c.deps.Log.Warn("cannot update the Raft voters yet; retrying", "error", err)
		}
		if err == nil && !pending {
			lastReported = ""
			select {
			case <-ctx.Done():
			case <-changed:
			}
			continue
		}
		pause.For(ctx, reconcileRetry)
	}
}
