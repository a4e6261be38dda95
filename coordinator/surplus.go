package coordinator

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"choir.example/coordinator/internal/presence"
	"choir.example/internal/platform/pause"
	"choir.example/internal/state"
	choirv1 "choir.example/proto/choir/v1"
)

// surplusInterval is how often the leader looks for releases to delete. A new leader first waits
// this long, so that nodes can report what they serve.
const surplusInterval = time.Minute

// deleteSurplus enforces keep_releases while this coordinator leads. It spares any release that a
// node last reported as served.
func (c *Coordinator) deleteSurplus(ctx context.Context) {
	for pause.For(ctx, surplusInterval) == nil {
		s := c.replica.State()
		fleet := sync.OnceValue(func() presence.Statuses { return c.presence.Fleet(ctx, s) })
		for _, model := range modelNames(s) {
			for _, version := range slices.Backward(s.Surplus(model)) {
				if isServed(s, fleet(), model, version) {
					continue
				}
				err := c.proposer.ProposeAsLeader(ctx, &choirv1.Command{
					Body: &choirv1.Command_DeleteRelease{DeleteRelease: &choirv1.DeleteRelease{
						Model: model, Version: version, TimeMs: c.deps.Now().UnixMilli(), Surplus: true}}})
				if err != nil && ctx.Err() == nil && !errors.Is(err, state.ErrStale) {
					c.deps.Log.Warn("cannot delete an old release", "model", model, "error", err)
				}
			}
		}
	}
}

func isServed(s *state.State, fleet presence.Statuses, model string, version uint64) bool {
	for name, seen := range fleet {
		if m, _ := modelReport(seen.Report, model); m.GetVersion() == version && !s.Nodes[name].Revoked {
			return true
		}
	}
	return false
}
