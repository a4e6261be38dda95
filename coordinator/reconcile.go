package coordinator

import (
	"context"
	"time"

	"choir.example/coordinator/state"
	"choir.example/internal/platform/pause"
)

const reconcileRetry = time.Second

// reconcile makes raft's configuration follow the voter list while this coordinator leads. A
// removed coordinator loses its vote at once. A new one gets the log first, and a vote when it has
// caught up.
func (c *Coordinator) reconcile(ctx context.Context) {
	lastReported := ""
	for ctx.Err() == nil {
		changed := c.replica.Changed()
		pending, err := c.replica.ReconcileVoters(func(v state.Coordinator) (uint64, bool) {
			return c.peers.Applied(ctx, v)
		})
		if err != nil && ctx.Err() == nil && lastReported != err.Error() {
			lastReported = err.Error()
			c.deps.Log.Warn("voters not changed yet", "error", err)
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
