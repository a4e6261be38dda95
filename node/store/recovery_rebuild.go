package store

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
)

// rebuild repairs a table by way of a new file. The caller holds mu.
func (t *Tables) rebuild(ctx context.Context, s *slot, r *Repair, dryRun bool) (err error) {
	if s.store == nil && !errors.Is(s.err, ErrDamaged) {
		return s.err
	}
	b := &rebuilding{Repair: r, path: filepath.Join(s.dir, FileName), live: s.store}
	if b.live != nil { // a change that began before the damage was known ends first
		tx, err := b.live.Edit(ctx)
		if err != nil {
			return err
		}
		defer tx.Abort()
	}
	next := newStore(b.path+rebuiltSuffix, t.key.Sub("store"), t.log)
	next.policy = t.policy
	if b.live != nil {
		next.beforeWrite = b.live.beforeWrite
	}
	defer func() { err = errors.Join(err, removeIfThere(next.path)) }()
	if err := b.build(ctx, next, dryRun); err != nil || dryRun {
		return err
	}
	if b.keys.check() != nil {
		if err := b.keys.write(b.keys.keys); err != nil {
			return err
		}
	}
	if err := next.beforeWrite(); err != nil {
		return err
	}
	return t.swap(ctx, s, next.path)
}

func (b *rebuilding) beyondRepair(why error) error {
	return fmt.Errorf("%s is beyond repair: %w; run choir data drop %s --yes, and restore a backup "+
		"or import the data again", b.path, why, b.Table)
}

// replay adds the sound part of the journal, and counts the rows of the rest.
func (b *rebuilding) replay(ctx context.Context, next *Store) error {
	var found journalContents
	if b.root != nil {
		var err error
		if found, err = next.readJournal(b.path+journalSuffix, b.root); err != nil {
			return err
		}
		if err := next.replay(found.sound); err != nil {
			return err
		}
	}
	if found.damaged {
		b.countLost(next.state.Load(), found.later)
	}
	tx, err := next.Edit(ctx)
	if err != nil {
		return err
	}
	defer tx.Abort()
	if b.live == nil && tx.OutgrowsSchema() {
		return ErrEarlierSchema
	}
	if tx.shape != nil && len(tx.Blocks()) > 0 { // its entry may be lost
		err = tx.PutValue(shapeName(tx.shape.ID), tx.shape.encoded)
	}
	if (b.incomplete || found.damaged) && KeyColumns(tx.schema) != nil {
		b.Warnings = append(b.Warnings, "keys may be lost: as after a restore, jobs with a window "+
			"leave out the new keys of one day; import the lost rows first")
		err = errors.Join(err, tx.PutValue(catchUpName, nil), tx.PutValue(keyCoverageName, nil))
	}
	if err != nil {
		return err
	}
	return tx.Commit()
}
