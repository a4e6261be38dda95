package columncheck

import "choir.example/internal/alerts"

// Alerts returns the owner's alerts about the running jobs that the node declines.
func (w *Watch) Alerts() (all []alerts.Alert) {
	for _, j := range w.latest() {
		w.mu.Lock()
		running := j.Ended.IsZero()
		w.mu.Unlock()
		if running {
			all = append(all, w.labelAlerts(j)...)
		}
	}
	return all
}
