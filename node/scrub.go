package node

import (
	"context"
	"log/slog"
	"time"

	"choir.example/internal/platform/pause"
)

const (
	scrubInterval = 24 * time.Hour // how often the whole store is read
	// scrubCheckInterval is how often to check whether a scrub is due. One long sleep would miss
	// changes of the clock.
	scrubCheckInterval = 10 * time.Minute
)

// scrub reads all tables at startup and then once a day, to detect damage before a round needs the
// rows.
func (n *Node) scrub(ctx context.Context) {
	var last time.Time
	for ctx.Err() == nil {
		if now := n.deps.Now(); now.Sub(last) >= scrubInterval || now.Before(last) {
			last = now
			all, _ := n.tables.All() // tables that cannot be opened are reported by Damage below
			for _, table := range all {
				if err := table.Scrub(ctx); err != nil && ctx.Err() == nil {
					n.deps.Log.Error("scrubbing the store failed", "table", table.Schema().Name, "error", err)
				}
			}
			if why := n.tables.Damage(); why != "" && ctx.Err() == nil {
				n.deps.Log.Error("the store is damaged", slog.String("reason", why))
			}
		}
		_ = pause.For(ctx, scrubCheckInterval) // the loop condition handles cancellation
	}
}
