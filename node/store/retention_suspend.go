package store

import (
	"context"
	"errors"
	"fmt"

	"choir.example/node/store/internal/forget"
)

func (n *Tables) suspend(ctx context.Context, ids []string, keep bool) error {
	owners, key := forget.Tombstones{}, n.policy.box.NewKey()
	for _, id := range ids {
		who, err := forget.Named(id)
		if err != nil {
			return err
		}
		owners = owners.Order(who, 0, 0, key)
	}
	n.mu.Lock() // a restore under way may bring further tables
	defer n.mu.Unlock()
	n.policy.keepSuspended.Store(keep)
	n.policy.suspended.Store(&owners)
	tables, _ := n.All() // nothing uses a table that could not be opened
	var failed error
	for _, t := range tables {
		err := t.hideOwners(ctx, HiddenSuspended, owners)
		if err != nil {
			failed = errors.Join(failed, fmt.Errorf("table %s: %w", t.Schema().Name, err))
		}
	}
	return failed
}
