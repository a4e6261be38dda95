package blobs

import (
	"errors"
	"sync"
	"time"

	"choir.example/coordinator/internal/disk"
	"choir.example/internal/encoding/blob"
)

// diskSpace remembers whether the disk accepted the last blob.
type diskSpace struct {
	mu    sync.Mutex // guards the fields below
	err   error      // of the last write; nil if it succeeded
	bytes int        // largest blob refused since the last success
	tried time.Time  // last attempt of CheckWritable
}

// probeInterval is the least time between two test writes to a disk that refuses blobs.
const probeInterval = time.Second

// record records the result of writing a blob of this size. After a refused blob, only one at least
// as large shows that there is room again.
func (r *diskSpace) record(err error, bytes int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	switch {
	case errors.Is(err, disk.ErrKilled): // nothing was written
	case err != nil:
		r.err, r.bytes = err, max(r.bytes, bytes)
	case bytes >= r.bytes:
		r.err, r.bytes = nil, 0
	}
}

// due returns how many bytes to test now, and whether it is time for a test.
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

// CheckWritable returns why the disk refuses blobs, or nil if it accepts them. After a refused blob
// it tests the same size again: leaders and rounds have moved elsewhere, so no other write may
// come.
func (s *Store) CheckWritable() error {
	if bytes, due := s.space.due(time.Now()); due {
		s.space.record(s.probe(bytes), bytes)
	}
	return s.space.lastError()
}

// probe writes a blob of this size and removes it. Sealed, its zeros are no longer zeros, so the
// file system cannot skip them.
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
