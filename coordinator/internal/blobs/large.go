package blobs

import (
	"context"
	"io"
	"time"

	choirv1 "choir.example/proto/choir/v1"
)

// These calls are for blobs that are large and seldom read, such as encoders. None of them leaves
// the blob in the store's memory.

// PutStream writes a stream to this disk, if it is the blob.
func (s *Store) PutStream(
	id [32]byte, first *choirv1.BlobChunk, recv func() (*choirv1.BlobChunk, error),
) error {
	s.touch(id)
	return s.receive(id, first, recv)
}

// Replicate brings a blob that some coordinator has to a majority, including this one. It returns
// ErrMissing if none has it.
func (s *Store) Replicate(ctx context.Context, id [32]byte) error {
	s.touch(id)
	if err := s.Repair(ctx, id); err != nil {
		return err
	}
	_, _, err := s.replicate(ctx, id)
	s.touch(id)
	return err
}

// touch notes that a command may soon name a blob; see StoredWithin.
func (s *Store) touch(id [32]byte) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.storedAt == nil {
		s.storedAt = map[[32]byte]time.Time{}
	}
	s.storedAt[id] = time.Now()
}

// ReadOnce returns a blob for one caller.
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

// ServeFromDisk is Serve, and reads the blob from its file. send must not keep a chunk's data.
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
