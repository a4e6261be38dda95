// Package blobs stores the bulk data of a federation: models, statistics and batches of updates. A
// blob is named by the hash of its content, and lies on a majority of the coordinators before the
// log names it.
//
// Packages coordinator and rounds use it. It does not know what a blob means or when it may be
// deleted.
package blobs

import (
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"sync"
	"time"

	"choir.example/coordinator/internal/disk"
	"choir.example/internal/encoding/blob"
	"choir.example/internal/platform/osfile"
	"choir.example/privacy/seal"
	choirv1 "choir.example/proto/choir/v1"
)

const (
	MaxBytes     = 1 << 30          // largest blob
	blobTimeout  = 30 * time.Second // to send one blob to a peer, plus one second per MiB
	stallTimeout = 3 * time.Second  // a fetch from a silent peer ends after this time
	// blobs being sent to one peer; a slow peer fetches the others when it needs them
	maxSendsPerPeer = 4
)

// ErrMissing says that no reachable coordinator has a blob.
var ErrMissing = errors.New("no reachable coordinator has the blob")

// Store keeps content-addressed blobs. Each blob is synced on a quorum of voters before a log entry
// names it. On disk each leaf is sealed under the coordinator's data key, which binds it to the
// blob's id and to its position.
type Store struct {
	*disk.Gate
	Dir   string
	Self  string // this voter's name
	Box   *seal.Box
	Log   *slog.Logger
	Peers func() []Peer                   // the other voters
	Spawn func(func(ctx context.Context)) // background work that outlives a call
	swept sync.Once

	PutFailed func(error)       // is called when the disk refuses a peer's blob; may be nil
	Damaged   func(id [32]byte) // is called for each damaged blob; may be nil

	space   diskSpace
	lengths lengthCache
	leaves  leafCache

	mu          sync.Mutex                 // guards the fields below
	slotsByPeer map[string]chan struct{}   // by peer
	reading     map[[32]byte]chan struct{} // closed when the reader is done
	cache       blobCache
	storedAt    map[[32]byte]time.Time // see StoredWithin
}

// Peer is another voter that stores blobs.
type Peer struct {
	Name   string
	Client func() (choirv1.PeersClient, error)
}

// Path returns the file of a blob.
func (s *Store) Path(id [32]byte) string {
	name := hex.EncodeToString(id[:])
	return filepath.Join(s.Dir, name[:2], name[2:])
}

func leafAssociatedData(id [32]byte, i int) []byte { return fmt.Appendf(nil, "%x|%d", id, i) }

// Has reports whether the blob is on this disk. It does not verify it.
func (s *Store) Has(id [32]byte) bool {
	_, err := os.Stat(s.Path(id))
	return err == nil
}

// Size returns about how long a blob is; 0 if it is not on this disk.
func (s *Store) Size(id [32]byte) int64 {
	info, err := os.Stat(s.Path(id))
	if err != nil {
		return 0
	}
	return info.Size()
}

// Put stores a blob durably on this disk and returns its id. It verifies an existing copy, because
// this coordinator then counts towards the quorum.
func (s *Store) Put(body []byte) ([32]byte, error) {
	id := blob.ID(body)
	return id, s.PutWithID(id, body)
}

// PutWithID is Put for a blob whose id the caller has computed.
func (s *Store) PutWithID(id [32]byte, body []byte) error {
	if len(body) > MaxBytes {
		return tooLargeError(len(body))
	}
	s.touch(id)
	if s.verify(id) == nil {
		return s.Check()
	}
	file := sealedFile{store: s, id: id}
	defer file.discard()
	err := file.add(body)
	if err == nil {
		err = file.commit()
	}
	s.space.record(err, len(body))
	if err != nil {
		return fmt.Errorf("store blob %x: %w", id, err)
	}
	return nil
}

// removeTempFiles removes temporary files that a crash left.
func (s *Store) removeTempFiles() {
	left, _ := filepath.Glob(filepath.Join(s.Dir, ".new-*")) // the pattern is well formed
	for _, path := range left {
		if err := os.Remove(path); err != nil {
			s.Log.Warn("half-written blob not removed", "error", err)
		}
	}
}

// makeDirs creates directories, each inside the previous one, and syncs the parent of each new one.
func makeDirs(dirs ...string) error {
	for _, dir := range dirs {
		err := os.Mkdir(dir, 0o700)
		if err == nil {
			err = osfile.SyncDir(filepath.Dir(dir))
		}
		if err != nil && !errors.Is(err, os.ErrExist) {
			return err
		}
	}
	return nil
}

func (s *Store) discard(id [32]byte) error {
	s.Log.Warn("blob on disk is damaged; it will be fetched from a peer", "blob",
		hex.EncodeToString(id[:]))
	s.reportDamage(id)
	err := s.Write(func() error { return os.Remove(s.Path(id)) })
	if err != nil && !errors.Is(err, disk.ErrKilled) {
		s.Log.Warn("damaged blob not removed", "error", err)
	}
	return ErrMissing
}

// Get returns a verified blob from memory, this disk or a peer. Callers share the bytes and must
// not change them.
func (s *Store) Get(ctx context.Context, id [32]byte) ([]byte, error) {
	done, err := s.Acquire(ctx, id)
	if err != nil {
		return nil, fmt.Errorf("get blob %x: %w", id, err)
	}
	defer done()
	if body, ok := s.cached(id); ok {
		return body, nil
	}
	body, err := s.ReadLocal(id)
	if err != nil {
		body, err = s.fetchAny(ctx, id)
	}
	if err != nil {
		return nil, err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.cache.add(id, body)
	return body, nil
}

// Repair makes sure that a blob is intact on this disk. It takes a missing one from memory or from
// a peer.
func (s *Store) Repair(ctx context.Context, id [32]byte) error {
	done, err := s.Acquire(ctx, id)
	if err != nil {
		return fmt.Errorf("get blob %x: %w", id, err)
	}
	defer done()
	if s.verify(id) == nil {
		return nil
	}
	body, ok := s.cached(id)
	if !ok {
		return s.copyAny(ctx, id)
	}
	if err := s.PutWithID(id, body); err != nil {
		return &LocalDiskError{err}
	}
	return nil
}

func (s *Store) putFailed(err error) {
	if s.PutFailed != nil {
		s.PutFailed(err)
	}
}

// Cache keeps a blob in memory because many nodes will request it soon. body must not change
// afterwards.
func (s *Store) Cache(id [32]byte, body []byte) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if _, ok := s.cache.get(id); !ok {
		s.cache.keep(id, body)
	}
}

func (s *Store) cached(id [32]byte) ([]byte, bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.cache.get(id)
}

// DropCache empties the memory, so the next read of every blob uses the disk.
func (s *Store) DropCache() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.cache = blobCache{}
	s.leaves.drop()
}

// Acquire waits until no other caller reads or fetches the blob, as a whole cohort requests the
// same model at once. done lets the next caller continue.
func (s *Store) Acquire(ctx context.Context, id [32]byte) (done func(), err error) {
	for {
		s.mu.Lock()
		busy, ok := s.reading[id]
		if !ok {
			break
		}
		s.mu.Unlock()
		select {
		case <-busy:
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
	defer s.mu.Unlock()
	if s.reading == nil {
		s.reading = map[[32]byte]chan struct{}{}
	}
	mine := make(chan struct{})
	s.reading[id] = mine
	return func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		delete(s.reading, id)
		close(mine)
	}, nil
}
