// Package blobs stores the bulk data of a federation: models, statistics and batches of updates. A
// blob is identified by the hash of its content, and is stored on a majority of the coordinators
// before any Raft log entry refers to it.
//
// Packages coordinator and rounds use it through [Store]. The package treats blobs as opaque bytes,
// and its callers decide when a blob may be deleted.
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
	MaxBytes = 1 << 30 // maximum size of a blob
	// blobTimeout is the base timeout for sending a blob to a peer. One second is added for each
	// MiB of the blob.
	blobTimeout  = 30 * time.Second
	stallTimeout = 3 * time.Second // a fetch fails if the peer sends nothing for this long
	// maxSendsPerPeer limits the number of blobs that are sent to one peer concurrently. A slow
	// peer may miss some blobs because of this limit, and then fetches them itself later.
	maxSendsPerPeer = 4
)

// ErrMissing is returned when no reachable coordinator has the requested blob.
var ErrMissing = errors.New("no reachable coordinator has the blob")

// Store is a content-addressed blob store. Each blob is synced to disk on a majority of the
// coordinators before a Raft log entry refers to it. On disk, a blob is split into fixed-size
// blocks called leaves, which are encrypted separately with the coordinator's data key. The
// encryption also authenticates the blob's id and the leaf's position, so leaves cannot be swapped.
type Store struct {
	*disk.Gate
	Dir   string
	Self  string // this coordinator's name
	Box   *seal.Box
	Log   *slog.Logger
	Peers func() []Peer // returns the other coordinators
	// Spawn runs a function in the background. It is used for sends to slow peers, which continue
	// after PutQuorum has returned.
	Spawn func(func(ctx context.Context))
	// Recipe returns a function that computes a blob from other blobs, or nil if there is none. Such
	// a blob is stored only when it is first read. Recipe may be nil.
	Recipe func(id [32]byte) func(context.Context) ([]byte, error)
	swept  sync.Once

	PutFailed func(error)       // called when storing a peer's blob fails; may be nil
	Damaged   func(id [32]byte) // called for each damaged blob; may be nil

	space   diskSpace
	lengths lengthCache
	leaves  leafCache

	mu sync.Mutex // guards the fields below
	// slotsByPeer holds one semaphore per peer, which limits the concurrent sends to that peer.
	slotsByPeer map[string]chan struct{}
	// reading has a channel for each blob that Acquire has locked. The channel is closed when the
	// lock is released.
	reading  map[[32]byte]chan struct{}
	cache    blobCache
	storedAt map[[32]byte]time.Time // when each recent blob was last stored
}

// Peer is another coordinator to which blobs are replicated.
type Peer struct {
	Name   string
	Client func() (choirv1.PeersClient, error)
}

// Path returns the path of a blob's file.
func (s *Store) Path(id [32]byte) string {
	name := hex.EncodeToString(id[:])
	return filepath.Join(s.Dir, name[:2], name[2:])
}

func leafAssociatedData(id [32]byte, i int) []byte { return fmt.Appendf(nil, "%x|%d", id, i) }

// Has reports whether the blob is on the local disk. It does not verify the blob.
func (s *Store) Has(id [32]byte) bool {
	_, err := os.Stat(s.Path(id))
	return err == nil
}

// Size returns the approximate size of a blob in bytes, or 0 if the blob is not on the local disk.
func (s *Store) Size(id [32]byte) int64 {
	info, err := os.Stat(s.Path(id))
	if err != nil {
		return 0
	}
	return info.Size()
}

// Put stores a blob durably on the local disk and returns its id. If the file already exists, Put
// verifies it and replaces it if it is damaged. This matters because the caller relies on the file
// as one of the blob's replicas.
func (s *Store) Put(body []byte) ([32]byte, error) {
	id := blob.ID(body)
	return id, s.PutWithID(id, body)
}

// PutWithID is like Put, for a blob whose id the caller has already computed.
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

// removeTempFiles removes temporary files left behind by a crash.
func (s *Store) removeTempFiles() {
	// Glob fails only on a malformed pattern, so its error can be ignored.
	left, _ := filepath.Glob(filepath.Join(s.Dir, ".new-*"))
	for _, path := range left {
		if err := os.Remove(path); err != nil {
			s.Log.Warn("could not remove a partially written blob", "error", err)
		}
	}
}

// makeDirs creates the given directories in order, so parents must be listed first. After creating
// a directory, it syncs the parent so that the new directory survives a power failure.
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
		s.Log.Warn("could not remove a damaged blob", "error", err)
	}
	return ErrMissing
}

// Get returns a verified blob from the cache, the local disk or a peer. The returned slice is
// shared between callers and must not be modified.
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
		body, err = s.obtain(ctx, id)
	}
	if err != nil {
		return nil, err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.cache.add(id, body)
	return body, nil
}

// Repair makes sure that an intact copy of a blob is on the local disk. It restores a missing or
// damaged blob from the cache or from a peer.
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
		return s.obtainFile(ctx, id)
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

// Cache adds a blob to the in-memory cache. Use it for a blob that many nodes will request soon.
// The caller must not modify body afterwards.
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

// DropCache empties the in-memory caches, so that the next read of each blob goes to the disk.
func (s *Store) DropCache() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.cache = blobCache{}
	s.leaves.drop()
}

// Acquire locks a blob, waiting until no other caller is reading or fetching it. This avoids
// duplicate work when a whole cohort requests the same model at once. Call done to release the
// lock.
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
