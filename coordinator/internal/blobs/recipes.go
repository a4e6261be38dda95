package blobs

import (
	"context"
	"errors"
	"fmt"

	"choir.example/internal/encoding/blob"
)

// obtain returns a blob that is not on the local disk, and stores it there if there is space. It
// computes the blob if it has a recipe, and otherwise downloads it from a peer.
func (s *Store) obtain(ctx context.Context, id [32]byte) ([]byte, error) {
	body, failed := s.compute(ctx, id)
	if body == nil {
		var err error
		if body, err = s.fetchAny(ctx, id); err != nil {
			return nil, errors.Join(err, failed)
		}
	}
	if err := s.PutWithID(id, body); err != nil {
		s.putFailed(err)
	}
	return body, nil
}

// obtainFile is like obtain, but fails unless the blob is stored, and streams a download.
func (s *Store) obtainFile(ctx context.Context, id [32]byte) error {
	body, failed := s.compute(ctx, id)
	if body == nil {
		if err := s.copyAny(ctx, id); err != nil {
			return errors.Join(err, failed)
		}
		return nil
	}
	if err := s.PutWithID(id, body); err != nil {
		s.putFailed(err)
		return &LocalDiskError{err}
	}
	return nil
}

// compute returns the result of a blob's recipe, or nil if it has none.
func (s *Store) compute(ctx context.Context, id [32]byte) ([]byte, error) {
	if s.Recipe == nil {
		return nil, nil
	}
	recipe := s.Recipe(id)
	if recipe == nil {
		return nil, nil
	}
	// A node gives up on a silent download after seconds. Its next request must not start again.
	body, err := recipe(context.WithoutCancel(ctx))
	if err != nil {
		return nil, fmt.Errorf("rebuild blob %x: %w", id, err)
	}
	if blob.ID(body) != id {
		return nil, fmt.Errorf("rebuild blob %x: the result has another id", id)
	}
	return body, nil
}
