package blobs

import (
	"context"
	"io"
	"time"

	choirv1 "choir.example/proto/choir/v1"
)

// The methods in this file are for large blobs that are rarely read, such as text encoders. They
// never add a blob to the in-memory cache.

// PutStream stores a streamed blob on the local disk. It returns an error if the content does not
// match id.
func (s *Store) PutStream(
	id [32]byte, first *choirv1.BlobChunk, recv func() (*choirv1.BlobChunk, error),
) error {
	s.touch(id)
	return s.receive(id, first, recv)
}

// Replicate ensures that a blob is stored on a majority of the coordinators, including this one. It
// first fetches the blob from a peer if necessary. It returns ErrMissing if no reachable
// coordinator has the blob.
func (s *Store) Replicate(ctx context.Context, id [32]byte) error {
	s.touch(id)
	if err := s.Repair(ctx, id); err != nil {
		return err
	}
	_, _, err := s.replicate(ctx, id)
	s.touch(id)
	return err
}

// touch records that a blob was just stored; see StoredWithin. A blob is stored before the Raft
// command that refers to it is committed. The record prevents garbage collection from deleting the
// blob in the meantime.
func (s *Store) touch(id [32]byte) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.storedAt == nil {
		s.storedAt = map[[32]byte]time.Time{}
	}
	s.storedAt[id] = time.Now()
}

// ReadOnce returns a private copy of a blob without caching it.
func (s *Store) ReadOnce(ctx context.Context, id [32]byte) ([]byte, error) {
	r, err := s.Open(ctx, id)
	if err != nil {
		return nil, err
	}
	defer r.Close()
	body := make([]byte, r.Size())
	_, err = io.ReadFull(r, body)
	return body, err
}

// ServeFromDisk is like Serve but reads the blob from its file. The send callback must not retain
// the data of a chunk.
func (s *Store) ServeFromDisk(
	ctx context.Context, id [32]byte, offset uint64, size int, send func(*choirv1.BlobChunk) error,
) error {
	r, err := s.Open(ctx, id)
	if err != nil {
		return err
	}
	defer r.Close()
	return newChunker(&choirv1.BlobChunk{Id: id[:], Offset: offset}, size, send).copy(r)
}
