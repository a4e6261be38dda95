package cluster

import (
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"path/filepath"

	"choir.example/internal/state"
	"choir.example/privacy/seal"

	"github.com/hashicorp/raft"
)

// ErrHistoryChanged means that replaying the Raft log gave another audit log than the one that the
// coordinator had before it stopped.
var ErrHistoryChanged = errors.New("this version of choir would change the federation's history")

// Load rebuilds the state from the newest snapshot and the log entries up to the checkpoint. It
// changes no existing file. The error wraps ErrHistoryChanged if the result differs from the
// checkpoint.
//
// Load must be called before Open. Entries after the checkpoint may be uncommitted, so they are
// left to Raft. That includes all entries after the snapshot if the directory has no checkpoint.
func (r *Replica) Load(dir string, box *seal.Box, log *slog.Logger) (err error) {
	var saved checkpoint
	store, err := readLog(filepath.Join(dir, LogFile), box.Sub("raft"))
	if err == nil {
		defer func() { err = errors.Join(err, store.Close()) }()
		saved, err = store.savedCheckpoint()
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}

	snapshots, err := openSnapshots(dir, box, log)
	if err != nil {
		return err
	}
	newest, err := snapshots.Verify()
	if err != nil {
		return err
	}
	s, covered, err := snapshots.newestState(log)
	if err != nil {
		return err
	}
	r.snapshotProtocol.Store(s.Speaks())

	// The snapshot is past the checkpoint if it came from the leader, or from a version of choir
	// that saves no checkpoints. Nothing is replayed then, so there is nothing to compare.
	for i := covered + 1; i <= max(saved.index, newest.Index); i++ {
		var entry raft.Log
		if store == nil || store.GetLog(i, &entry) != nil {
			return fmt.Errorf("replay the Raft log in %s: entry %d is missing; %s", dir, i, DamageHint)
		}
		if entry.Type == raft.LogCommand {
			var refused error
			s, refused = state.Apply(s, entry.Index, entry.Term, entry.Data)
			if errors.Is(refused, state.ErrNewer) {
				return fmt.Errorf("log entry %d: %w", i, refused)
			}
		}
		if i == saved.index && checkpointOf(s, saved.writer) != saved {
			return historyError(saved, s)
		}
	}
	r.ahead = s.Index > newest.Index
	r.SetState(s)
	return nil
}

// historyError describes how the replayed state s differs from the checkpoint. The advice works
// because the writer replays the log as before, and takes a snapshot when it stops.
func historyError(saved checkpoint, s *state.State) error {
	root := s.Log.Root()
	return fmt.Errorf("%w: after Raft entry %d, its audit log has %d records and the root %x, but "+
		"%s saved %d records and the root %x; no file was changed; run that version again and report "+
		"this bug; stop that version with Ctrl-C or SIGTERM before you try another, so that it "+
		"saves a snapshot",
		ErrHistoryChanged, saved.index, s.Log.Size(), root[:8], saved.writer, saved.size,
		saved.root[:8])
}

// newestState returns the state in the newest snapshot that can be decoded, and the index of the
// last entry that this snapshot covers. Without such a snapshot it returns the empty state.
func (s *SnapshotStore) newestState(log *slog.Logger) (_ *state.State, covered uint64, _ error) {
	metas, err := s.List()
	if err != nil {
		return nil, 0, fmt.Errorf("list snapshots: %w", err)
	}
	for _, meta := range metas {
		_, content, err := s.Open(meta.ID)
		if err != nil {
			return nil, 0, err
		}
		restored, err := state.Read(content)
		err = errors.Join(err, content.Close())
		if err == nil {
			return restored, meta.Index, nil
		}
		if errors.Is(err, state.ErrNewer) {
			return nil, 0, fmt.Errorf("restore snapshot: %w", err)
		}
		log.Warn("cannot restore a snapshot; replaying the log entries that it covers",
			"snapshot", meta.ID, "error", err)
	}
	return state.New(), 0, nil
}
