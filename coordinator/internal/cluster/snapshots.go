package cluster

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"sync"

	"choir.example/coordinator/internal/disk"
	"choir.example/privacy/seal"

	"github.com/hashicorp/raft"
)

// SnapshotStore stores Raft's snapshot files, encrypted with the coordinator's data key. A
// snapshot's metadata (index, term and voters) is not encrypted, but is authenticated as associated
// data. A snapshot is decrypted before it is sent to another replica, so only mutual TLS protects
// it in transit.
type SnapshotStore struct {
	files        *raft.FileSnapshotStore
	Dir          string // directory of the snapshot files
	box          *seal.Box
	gate         *disk.Gate
	logs         raft.LogStore
	onWriteError func(error) // called when writing a snapshot fails; may be nil

	// mu guards inProgress. It is also held while a snapshot is created, so that the sweep method
	// does not mistake the new snapshot for an abandoned one.
	mu         sync.Mutex
	inProgress map[string]bool // ids of snapshots being written
}

// openSnapshots opens the snapshots in a coordinator's directory for reading. Writing also needs
// the fields gate and logs.
func openSnapshots(dir string, box *seal.Box, log *slog.Logger) (*SnapshotStore, error) {
	files, err := raft.NewFileSnapshotStoreWithLogger(dir, 2, NewRaftLogger(log))
	if err != nil {
		return nil, fmt.Errorf("open snapshots: %w", err)
	}
	return &SnapshotStore{files: files, Dir: filepath.Join(dir, SnapshotsDir),
		box: box.Sub("snapshot")}, nil
}

// begin creates a snapshot's directory and its first files.
func (s *SnapshotStore) begin(
	create func() (raft.SnapshotSink, error),
) (sink raft.SnapshotSink, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if sink, err = create(); err != nil {
		return nil, err
	}
	if s.inProgress == nil {
		s.inProgress = map[string]bool{}
	}
	s.inProgress[sink.ID()] = true
	return sink, nil
}

// end is called when a snapshot has been completed or cancelled. It removes the snapshot from
// inProgress and deletes the files of any abandoned snapshots.
func (s *SnapshotStore) end(id string) error {
	s.mu.Lock()
	delete(s.inProgress, id)
	s.mu.Unlock()
	return s.sweep()
}

// sweep deletes the files of snapshots that were started but abandoned. The raft library never
// deletes them, so on a nearly full disk they would use up the remaining space.
func (s *SnapshotStore) sweep() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	left, err := filepath.Glob(filepath.Join(s.Dir, "*.tmp"))
	if err != nil {
		return err
	}
	for _, path := range left {
		if s.inProgress[strings.TrimSuffix(filepath.Base(path), ".tmp")] {
			continue
		}
		// Truncate the snapshot file before deleting it. Raft may still have the file open, and
		// deleting an open file frees no disk space.
		_ = os.Truncate(filepath.Join(path, "state.bin"), 0)
		if err := os.RemoveAll(path); err != nil {
			return fmt.Errorf("remove unfinished snapshots: %w", err)
		}
	}
	return nil
}

// reportFailure passes a snapshot write error to onWriteError and returns err.
func (s *SnapshotStore) reportFailure(err error) error {
	if err != nil && s.onWriteError != nil && !errors.Is(err, disk.ErrKilled) {
		s.onWriteError(err)
	}
	return err
}

// Verify checks that every snapshot can be decrypted. It returns the metadata of the newest
// snapshot, or the zero value if there is none.
func (s *SnapshotStore) Verify() (newest raft.SnapshotMeta, err error) {
	metas, err := s.List()
	if err != nil {
		return newest, fmt.Errorf("list snapshots: %w", err)
	}
	for _, m := range metas {
		_, rc, err := s.Open(m.ID)
		if err != nil {
			return newest, err
		}
		if err := rc.Close(); err != nil {
			return newest, fmt.Errorf("open snapshot %s: %w", m.ID, err)
		}
	}
	if len(metas) > 0 {
		newest = *metas[0]
	}
	return newest, nil
}

// newest returns the metadata of the newest snapshot, or the zero value if there is none.
func (s *SnapshotStore) newest() (raft.SnapshotMeta, error) {
	metas, err := s.List()
	if err != nil {
		return raft.SnapshotMeta{}, fmt.Errorf("list snapshots: %w", err)
	}
	if len(metas) == 0 {
		return raft.SnapshotMeta{}, nil
	}
	return *metas[0], nil
}

// anchor adds a no-op entry to the Raft log, unless the log already has an entry with the newest
// snapshot's index and term. That entry is missing if the snapshot came from another replica. Raft
// needs it when the leader resends the entries that follow the snapshot. Without it, Raft would
// request the same snapshot forever.
//
// The no-op entry becomes the first entry in the log. It is never sent or applied, because a
// replica that needs this index receives the snapshot instead.
func (s *SnapshotStore) anchor(index, term uint64) error {
	var l raft.Log
	if err := s.logs.GetLog(index, &l); index <= 1 || err == nil && l.Term == term {
		return nil
	} else if err != nil && !errors.Is(err, raft.ErrLogNotFound) && !errors.Is(err, seal.ErrSealed) {
		// Fail only on unexpected errors. An entry that is missing or damaged (ErrSealed) is
		// replaced by a no-op entry below.
		return err
	}
	if err := s.logs.DeleteRange(0, index-1); err != nil {
		return err
	}
	return s.logs.StoreLog(&raft.Log{Index: index, Term: term, Type: raft.LogNoop})
}

// SnapshotsDir is the name of the subdirectory in which Raft stores snapshots.
const SnapshotsDir = "snapshots"

// restrictToOwner makes a directory and everything in it accessible only to its owner. The raft
// library creates world-readable snapshots.
func restrictToOwner(dir string) error {
	return filepath.WalkDir(dir, func(path string, d fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		mode := fs.FileMode(0o600)
		if d.IsDir() {
			mode = 0o700
		}
		return os.Chmod(path, mode)
	})
}

// restrict makes a new snapshot accessible to its owner only.
func (s *SnapshotStore) restrict(sink raft.SnapshotSink, err error) (raft.SnapshotSink, error) {
	if err != nil {
		return nil, err
	}
	partial := filepath.Join(s.Dir, sink.ID()+".tmp") // Raft's name for an unfinished snapshot
	if err := restrictToOwner(partial); err != nil {
		return nil, errors.Join(err, sink.Cancel())
	}
	return sink, nil
}

// snapshotAssociatedData returns the associated data with which a snapshot is encrypted.
func snapshotAssociatedData(index, term uint64, c raft.Configuration, ci uint64) []byte {
	return fmt.Appendf(nil, "snapshot|%d|%d|%d|%x", index, term, ci, raft.EncodeConfiguration(c))
}

// Create starts a snapshot file.
func (s *SnapshotStore) Create(
	v raft.SnapshotVersion, index, term uint64, c raft.Configuration, ci uint64, t raft.Transport,
) (sink raft.SnapshotSink, err error) {
	err = s.gate.Write(func() error {
		file, err := s.begin(func() (raft.SnapshotSink, error) {
			return s.restrict(s.files.Create(v, index, term, c, ci, t))
		})
		if err != nil {
			return errors.Join(err, s.sweep())
		}
		sink = &sealedSink{SnapshotSink: file, store: s, index: index, term: term,
			associatedData: snapshotAssociatedData(index, term, c, ci)}
		return nil
	})
	if err != nil {
		return nil, s.reportFailure(fmt.Errorf("create snapshot: %w", err))
	}
	return sink, nil
}

// List returns the metadata of all snapshots, newest first.
func (s *SnapshotStore) List() ([]*raft.SnapshotMeta, error) { return s.files.List() }

// Open decrypts a snapshot.
func (s *SnapshotStore) Open(id string) (*raft.SnapshotMeta, io.ReadCloser, error) {
	meta, rc, err := s.files.Open(id)
	if err != nil {
		return nil, nil, fmt.Errorf("open snapshot %s: %w; %s", id, err, DamageHint)
	}
	sealed := make([]byte, meta.Size)
	_, err = io.ReadFull(rc, sealed)
	if err := errors.Join(err, rc.Close()); err != nil {
		return nil, nil, fmt.Errorf("read snapshot %s: %w", id, err)
	}
	plain, err := s.box.OpenInPlace(snapshotAssociatedData(meta.Index, meta.Term, meta.Configuration,
		meta.ConfigurationIndex), sealed)
	if err != nil {
		return nil, nil, fmt.Errorf("snapshot %s failed its integrity check; %s: %w", id, DamageHint, err)
	}
	meta.Size = int64(len(plain))
	return meta, io.NopCloser(bytes.NewReader(plain)), nil
}

// sealedSink buffers a snapshot in memory and encrypts it when it is complete.
type sealedSink struct {
	raft.SnapshotSink
	store          *SnapshotStore
	index          uint64
	term           uint64
	associatedData []byte
	plain          bytes.Buffer
	ended          bool
}

// Write appends plaintext to the buffer.
func (s *sealedSink) Write(b []byte) (int, error) { return s.plain.Write(b) }

// Close encrypts the snapshot and writes it durably. It is idempotent, because both Persist and
// Raft call it.
func (s *sealedSink) Close() error {
	if s.ended {
		return nil
	}
	s.ended = true
	err := s.store.gate.Write(func() error {
		_, err := s.SnapshotSink.Write(s.store.box.Seal(s.associatedData, s.plain.Bytes()))
		if err == nil {
			err = s.SnapshotSink.Close()
		} else {
			// The write failed, so cancel the snapshot. An error from Cancel would have the same
			// cause as err, so it is ignored.
			_ = s.SnapshotSink.Cancel()
		}
		return errors.Join(err, s.store.end(s.ID()))
	})
	if err == nil {
		err = s.store.anchor(s.index, s.term)
	}
	return s.store.reportFailure(err)
}

// Cancel removes the unfinished snapshot.
func (s *sealedSink) Cancel() error {
	s.ended = true
	return s.store.gate.Write(func() error {
		return errors.Join(s.SnapshotSink.Cancel(), s.store.end(s.ID()))
	})
}
