package store

import (
	"context"
	"errors"
	"fmt"

	"choir.example/node/store/internal/forget"
)

func (t *Tables) suspend(ctx context.Context, ids []string, keep bool) error {
	owners, key := forget.Tombstones{}, t.forgetting.box.NewKey()
	for _, id := range ids {
		who, err := forget.Named(id)
		if err != nil {
			return err
		}
		owners = owners.Order(who, 0, 0, key)
	}
	t.mu.Lock() // a restore under way may bring further tables
	defer t.mu.Unlock()
	t.forgetting.keepSuspended.Store(keep)
	t.forgetting.suspended.Store(&owners)
	tables, _ := t.All() // nothing uses a table that could not be opened
	var failed error
	for _, s := range tables {
		err := s.hideOwners(ctx, hiddenSuspended, owners)
		if err != nil {
			failed = errors.Join(failed, fmt.Errorf("table %s: %w", s.Schema().Name, err))
		}
	}
	return failed
}
