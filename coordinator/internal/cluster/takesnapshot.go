package cluster

import (
	"context"
	"fmt"
	"time"

	"choir.example/internal/platform/pause"
	"choir.example/internal/state"

	"github.com/hashicorp/raft"
)

// trailingLogs is the number of entries that the log keeps after a snapshot, so that a replica that
// lags a little can catch up without receiving the snapshot.
const trailingLogs = 10240

// SnapshotAfterAdoptions takes a snapshot whenever the federation's protocol is newer than that of
// the last snapshot, so that no later start replays entries of the older protocol. It returns when
// ctx is done.
func (r *Replica) SnapshotAfterAdoptions(ctx context.Context) {
	adopted := func(s *state.State) bool { return s.Speaks() > r.snapshotProtocol.Load() }
	retry := time.Second
	for ctx.Err() == nil {
		s, err := r.Wait(ctx, adopted)
		if err != nil {
			return
		}
		if _, err := await(ctx, r, r.Raft.Snapshot); err != nil {
			// Raft is still catching up, or the disk is full. The store reports the latter.
			pause.For(ctx, retry)
			retry = min(2*retry, 10*time.Minute)
			continue
		}
		r.snapshotProtocol.Store(s.Speaks())
	}
}

// saveFinalState saves the checkpoint and a snapshot of the state, so that the next start replays
// nothing. Raft must have stopped.
//
// Raft's own Snapshot method would not do. It misses the entries that are applied during the
// shutdown, and it fails if no majority has been reached since the start.
func (r *Replica) saveFinalState() error {
	s := r.State()
	previous, err := r.Snapshots.newest()
	if err != nil || s.Index <= previous.Index {
		return err
	}

	// The checkpoint comes first. It may still fit on a disk that is too full for the snapshot.
	if err := r.RaftLog.update(r.RaftLog.putCheckpoint); err != nil {
		return fmt.Errorf("save the checkpoint: %w", err)
	}

	// A snapshot names the term and the voters of its last entry.
	var entry raft.Log
	voters, votersIndex := previous.Configuration, previous.ConfigurationIndex
	for i := previous.Index + 1; i <= s.Index; i++ {
		if err := r.RaftLog.GetLog(i, &entry); err != nil {
			return fmt.Errorf("read entry %d: %w", i, err)
		}
		if entry.Type == raft.LogConfiguration {
			voters, votersIndex = raft.DecodeConfiguration(entry.Data), i
		}
	}
	sink, err := r.Snapshots.Create(raft.SnapshotVersionMax, s.Index, entry.Term, voters, votersIndex,
		r.trans)
	if err != nil {
		return err
	}
	if err := (fsmSnapshot{s}).Persist(sink); err != nil {
		return err
	}

	// Raft truncates the log only after its own snapshots, which it takes once many entries follow
	// the newest one. The log of a coordinator that restarts often would grow forever.
	if s.Index <= trailingLogs {
		return nil
	}
	return r.RaftLog.DeleteRange(0, s.Index-trailingLogs)
}
