package node

import (
	"context"
	"log/slog"
	"time"

	"choir.example/internal/platform/pause"
)

const (
	// scrubInterval is how often the node reads all of its tables to detect damage.
	scrubInterval = 24 * time.Hour
	// scrubCheckInterval is how often the node checks whether it is time to scan its tables for
	// damage. If the node slept for the whole scrubInterval instead, it would not notice changes to
	// the system clock.
	scrubCheckInterval = 10 * time.Minute
)

// scrub reads all tables at startup and then once a day, to detect damage before a round needs the
// rows.
func (n *Node) scrub(ctx context.Context) {
	var last time.Time
	for ctx.Err() == nil {
		if now := n.deps.Now(); now.Sub(last) >= scrubInterval || now.Before(last) {
			last = now
			// The error can be ignored, because the call to Damage below reports tables that cannot
			// be opened.
			all, _ := n.tables.All()
			for _, table := range all {
				if err := table.Scrub(ctx); err != nil && ctx.Err() == nil {
					n.deps.Log.Error("scrubbing the store failed", "table", table.Schema().Name, "error", err)
				}
			}
			if why := n.tables.Damage(); why != "" && ctx.Err() == nil {
				n.deps.Log.Error("the store is damaged", slog.String("reason", why))
			}
		}
		// If ctx is cancelled during the pause, the loop condition detects that.
		_ = pause.For(ctx, scrubCheckInterval)
	}
}
