package columncheck

import (
	"context"
	"slices"

	"choir.example/internal/alerts"
)

// Alerts returns the owner's alerts about the running jobs whose label or units differ from the
// table's. Like Findings, it first rescans the tables that have changed.
func (w *Watch) Alerts(ctx context.Context) (all []alerts.Alert) {
	w.rescan(ctx)
	running := w.Running()
	for _, j := range w.latest() {
		if slices.Contains(running, j.Job) {
			all = slices.Concat(all, w.labelAlerts(j), w.unitAlerts(j))
		}
	}
	return all
}
