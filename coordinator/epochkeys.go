package coordinator

import (
	"context"
	"time"

	"choir.example/coordinator/internal/cluster"
	"choir.example/internal/state"
	"choir.example/privacy/seal"
	choirv1 "choir.example/proto/choir/v1"
)

// epochRetry is the retry delay after a failure to create, announce or destroy an epoch key.
const epochRetry = time.Second

// runEpochKeys manages this coordinator's epoch keys in the background. It creates a new key when
// the current one is too old or a job has ended, and publishes the public key through the Raft log.
// It destroys old keys once no round needs them.
func (c *Coordinator) runEpochKeys(ctx context.Context) {
	ended, first := 0, true
	for ctx.Err() == nil {
		changed := c.replica.Changed()
		s := c.replica.State()
		wait := c.cfg.EpochLife - c.epochs.Age()
		if n := endedJobs(s); n != ended {
			if !first && n > ended {
				wait = 0
			}
			ended = n
		}
		if err := c.maintainEpochKeys(ctx, s, wait <= 0); err != nil && ctx.Err() == nil {
			c.deps.Log.Error("cannot update the epoch keys; retrying", "error", err)
			wait = epochRetry
		}
		first = first && s.Cluster == ""
		timer := time.NewTimer(max(wait, epochRetry))
		select {
		case <-ctx.Done():
		case <-changed:
		case <-timer.C:
		}
		timer.Stop()
	}
}

func endedJobs(s *state.State) (n int) {
	for _, j := range s.Jobs {
		if j.Ended() {
			n++
		}
	}
	return n
}

func (c *Coordinator) maintainEpochKeys(ctx context.Context, s *state.State, due bool) error {
	v, ok := s.Coordinator(c.cfg.Name)
	if !ok || !c.isSelf(v) {
		return nil
	}
	newest := c.epochs.Newest()
	// Create a new epoch key only if the current key has already been published in the Raft log.
	// Otherwise the current key is published first, below.
	if due && v.Epoch.Epoch == newest.Epoch {
		if err := c.epochs.Rotate(); err != nil {
			return err
		}
		newest = c.epochs.Newest()
	}
	if v.Epoch.Epoch < newest.Epoch {
		if err := c.announceEpoch(ctx, s, newest); err != nil {
			return err
		}
	}
	s = c.replica.State()
	return c.epochs.Destroy(func(epoch uint64) bool { return s.NeedsEpoch(c.cfg.Name, epoch) })
}

func (c *Coordinator) announceEpoch(ctx context.Context, s *state.State, k *seal.EpochKey) error {
	ctx, cancel := context.WithTimeout(ctx, cluster.CommitTimeout)
	defer cancel()
	sig := k.Sign(s.Cluster, c.cfg.Name, c.certificates.Load().key())
	return c.proposer.Retry(ctx, func() error {
		return c.proposer.Propose(ctx,
			&choirv1.Command{Body: &choirv1.Command_AnnounceEpoch{AnnounceEpoch: &choirv1.AnnounceEpoch{
				Key: &choirv1.EpochKey{Coordinator: c.cfg.Name, Epoch: k.Epoch, Recipient: k.Recipient(),
					Signature: sig},
			}}})
	})
}
