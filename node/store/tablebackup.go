package store

import (
	"context"
	"errors"
	"io"

	"choir.example/privacy/seal"
)

// Backup writes a table as one age file.
func (t *Tables) Backup(ctx context.Context, name string, w io.Writer, lock seal.Lock) error {
	s, err := t.Find(name)
	if err != nil {
		return err
	}
	return s.Backup(ctx, w, lock, nil)
}

// Restore reads a backup into a table without rows.
func (t *Tables) Restore(
	ctx context.Context, name string, r io.Reader, unlock seal.Unlock,
) ([]Import, error) {
	s, err := t.Find(name)
	if errors.Is(err, ErrNoSchema) && t.unused() != nil {
		s, err = t.unused().open()
	}
	if err != nil {
		return nil, err
	}
	return s.Restore(ctx, r, unlock, 0, nil)
}
