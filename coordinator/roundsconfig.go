package coordinator

import (
	"choir.example/coordinator/internal/rounds"
	"choir.example/coordinator/state"
)

// roundsConfig is what the rounds of this coordinator need to know.
func (c *Coordinator) roundsConfig() rounds.Config {
	memory, _ := c.cfg.memoryBytes() // the configuration is valid
	return rounds.Config{
		Log: c.deps.Log, Now: c.deps.Now, BatchUpdates: c.cfg.BatchUpdates, BatchDelay: c.cfg.BatchDelay,
		Algorithm: c.deps.Algorithm, Available: c.deps.Available, Trusted: c.deps.Trusted,
		StepFailed: func(job string, r *state.Round, err error) {
			if f := c.deps.Observe.StepFailed; f != nil {
				f(c.cfg.Name, roundEvent(job, r), err)
			}
		},
		MaxUpdateBytes: c.cfg.MaxUpdate, MaxUploads: c.cfg.Uploads, Memory: memory,
		ReserveUpload: func(node string, bytes int64) (func(), error) {
			return c.limits.carry(node, bytes, c.cfg.MaxUpdate)
		},
		CountBytes: func(bytes int) { c.metrics.bytes.Add(float64(bytes)) },
		Spooled: func(job string, r *state.Round, node string) {
			if f := c.deps.Observe.Spooled; f != nil {
				f(c.cfg.Name, roundEvent(job, r), node)
			}
		},
		CountUpdates: func(outcome string, updates int) {
			c.metrics.updates.WithLabelValues(outcome).Add(float64(updates))
		},
		Dir: c.cfg.Dir, Gate: c.gate,
	}
}
