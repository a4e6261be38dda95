package blobs

import (
	"errors"
	"sync"
	"time"

	"choir.example/coordinator/internal/disk"
	"choir.example/internal/encoding/blob"
)

// diskSpace tracks whether blob writes are failing, for example because the disk is full.
type diskSpace struct {
	mu    sync.Mutex // guards the fields below
	err   error      // error of the last write; nil if it succeeded
	bytes int        // size of the largest failed write since the last success
	tried time.Time  // time of CheckWritable's last test write
}

// probeInterval is the minimum time between test writes while blob writes are failing.
const probeInterval = time.Second

// record stores the result of writing a blob of the given size. A small write can succeed on a
// nearly full disk, so an earlier error is cleared only by a successful write that is at least as
// large as the failed one.
func (r *diskSpace) record(err error, bytes int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	switch {
	// The coordinator was killed and the write was never attempted, so the error reveals nothing
	// about the disk.
	case errors.Is(err, disk.ErrKilled):
	case err != nil:
		r.err, r.bytes = err, max(r.bytes, bytes)
	case bytes >= r.bytes:
		r.err, r.bytes = nil, 0
	}
}

// due reports whether it is time for a test write, which checks whether the disk has recovered from
// a failed write. It also returns the number of bytes to write.
func (r *diskSpace) due(now time.Time) (bytes int, due bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if due = r.err != nil && now.Sub(r.tried) >= probeInterval; due {
		r.tried = now
	}
	return r.bytes, due
}

func (r *diskSpace) lastError() error {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.err
}

// CheckWritable returns the error that prevents blobs from being written to disk, or nil if the
// disk is writable. After a failed write, it makes test writes of the same size to detect recovery.
// Test writes are needed because a coordinator with a failing disk gets no real blobs to write: the
// other coordinators take over its work.
func (s *Store) CheckWritable() error {
	if bytes, due := s.space.due(time.Now()); due {
		s.space.record(s.probe(bytes), bytes)
	}
	return s.space.lastError()
}

// probe writes a test blob of the given size and removes it. The blob consists of zeros, but it is
// encrypted, so the file system cannot store it as a sparse file.
func (s *Store) probe(bytes int) error {
	file := sealedFile{store: s}
	defer file.discard()
	zeros := make([]byte, min(bytes, blob.LeafBytes))
	for left := bytes; left > 0; left -= len(zeros) {
		if err := file.add(zeros[:min(left, len(zeros))]); err != nil {
			return err
		}
	}
	return file.write(func() error { return file.f.Sync() })
}
