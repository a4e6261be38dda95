package store

import "context"

// Erasing reports whether an erasure is unfinished.
func (t *Tables) Erasing() bool { return len(t.policy.Tombstones().Orders()) > 0 }

// Suspend hides the rows of exactly these owners in all tables, and those that arrive later. Rows
// that an earlier call hid come back if their owner is not named. Nothing is lost. The tables
// remember the owners only while they are open, so call it after OpenTables, too.
func (t *Tables) Suspend(ctx context.Context, ids []string) error {
	return t.suspend(ctx, ids, false)
}

// SuspendAlso is Suspend for a caller that may not know all owners: no suspended row comes back.
func (t *Tables) SuspendAlso(ctx context.Context, ids []string) error {
	return t.suspend(ctx, ids, true)
}

// LostTombstones returns an error if neither the file of tombstones nor its spare is sound. Any new
// row may then be an erased customer's, so the tables take none, and make no backup.
func (t *Tables) LostTombstones() error { return t.policy.lostTombstones }
