package coordinator

import (
	"path/filepath"

	"choir.example/coordinator/internal/intake"
	"choir.example/coordinator/internal/meter"
	"choir.example/coordinator/internal/presence"
	"choir.example/coordinator/internal/rounds"
	"choir.example/internal/secagg"
	"choir.example/internal/state"
)

// openRounds sets up the components that run rounds: node presence tracking, update intake and the
// round runner.
func (c *Coordinator) openRounds() error {
	c.meter = meter.New(c.cfg.Name, c.replica.State)
	c.presence = presence.New(presence.Config{
		Log: c.deps.Log, Now: c.deps.Now, Peers: meteredPeers{c},
		Experiment: c.deps.Available != nil, Dir: c.cfg.Dir, Gate: c.gate, Box: c.box,
	})
	c.presence.Load()
	cfg := c.roundsConfig()
	updates, err := intake.Open(intake.Config{
		Dir: filepath.Join(c.cfg.Dir, "spool"), Gate: c.gate, Keys: c.epochs.All,
		MaxBytes: c.cfg.MaxUpdate, MaxVerifying: c.cfg.Uploads, Progress: c.presence,
		MaxInMemory: cfg.Memory / 32,
		Reserve: func(node string, bytes int64) (func(), error) {
			return c.limits.acquireBytes(node, bytes, c.cfg.MaxUpdate)
		},
		CountBytes: func(bytes int) { c.metrics.bytes.Add(float64(bytes)) },
	})
	if err != nil {
		return err
	}
	c.rounds = rounds.New(cfg, rounds.Deps{Proposer: c.proposer, Blobs: c.blobs,
		Epochs: c.epochs, Tasks: &c.tasks, Presence: c.presence, Intake: updates, Meter: c.meter})
	return nil
}

// roundsConfig returns the configuration for package rounds.
func (c *Coordinator) roundsConfig() rounds.Config {
	// This cannot fail, because the configuration has already been validated.
	memory, _ := c.cfg.memoryBytes()
	return rounds.Config{
		Log: c.deps.Log, Now: c.deps.Now, BatchUpdates: c.cfg.BatchUpdates, BatchDelay: c.cfg.BatchDelay,
		Algorithm: c.deps.Algorithm, Available: c.deps.Available, Trusted: c.deps.Trusted,
		Shared: func(job string, r *state.Round, roster *secagg.Roster, shares []secagg.Messages) {
			if f := c.deps.Observe.Shared; f != nil {
				f(c.cfg.Name, roundEvent(job, r), roster, shares)
			}
		},
		Answered: func(job string, r *state.Round, node string, answer []byte) {
			if f := c.deps.Observe.Answered; f != nil {
				f(c.cfg.Name, roundEvent(job, r), node, answer)
			}
		},
		StepFailed: func(job string, r *state.Round, err error) {
			if f := c.deps.Observe.StepFailed; f != nil {
				f(c.cfg.Name, roundEvent(job, r), err)
			}
		},
		Memory: memory,
		Spooled: func(job string, r *state.Round, node string) {
			if f := c.deps.Observe.Spooled; f != nil {
				f(c.cfg.Name, roundEvent(job, r), node)
			}
		},
		CountUpdates: func(outcome string, updates int) {
			c.metrics.updates.WithLabelValues(outcome).Add(float64(updates))
		},
	}
}
