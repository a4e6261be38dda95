package store

import (
	"context"

	"choir.example/internal/data/unavailable"
)

// Unavailable returns the items that the table's recommenders must omit. It is cheap enough to call
// for every prediction. Callers must not modify the list.
func (s *Store) Unavailable() (*unavailable.List, error) { return s.table.Unavailable() }

// ChangeUnavailable durably edits the list of unavailable items, and returns the new list. It does
// not change the store's Revision.
func (s *Store) ChangeUnavailable(
	ctx context.Context, c unavailable.Change,
) (*unavailable.List, error) {
	return s.table.ChangeUnavailable(ctx, c)
}
