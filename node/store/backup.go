package store

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"choir.example/internal/usererr"
	"choir.example/privacy/seal"
)

// SetLedger makes all backups and restores of the tables carry a ledger. Call it before the first.
func (t *Tables) SetLedger(l Ledger) { t.policy.ledger = l }

// Backup writes all tables as one age file, or only the named one. It refuses to leave out a table
// that cannot be opened. See Store.Backup.
func (t *Tables) Backup(ctx context.Context, name string, w io.Writer, lock seal.Lock) error {
	return t.backup(ctx, name, w, lock, func(*Snapshot) error { return nil })
}

// BackupSound is Backup without the damaged blocks. It first reads all rows, and calls lacks for
// each import that has such blocks.
func (t *Tables) BackupSound(
	ctx context.Context, name string, w io.Writer, lock seal.Lock, lacks func(Loss),
) error {
	return t.backup(ctx, name, w, lock, func(sn *Snapshot) error {
		lost, err := sn.skipDamaged(ctx)
		for _, l := range lost {
			lacks(l)
		}
		return err
	})
}

// backup calls prepare with the snapshot of each table before it writes.
func (t *Tables) backup(
	ctx context.Context, name string, w io.Writer, lock seal.Lock, prepare func(*Snapshot) error,
) error {
	all, err := t.All()
	alone := name != "" || len(t.tables()) < 2
	if alone {
		all = []*Store{nil}
		all[0], err = t.Find(name)
	} else if err != nil {
		err = fmt.Errorf("repair or drop the damaged tables, or back up the others one by one: %w", err)
	}
	if err != nil {
		return fmt.Errorf("back up %s: %w", t.dir, err)
	}
	var snapshots []*Snapshot
	for _, s := range all {
		sn := s.Snapshot()
		defer sn.Close()
		if err := prepare(sn); err != nil {
			return fmt.Errorf("back up %s: %w", s.path, err)
		}
		snapshots = append(snapshots, sn)
	}
	if alone {
		return snapshots[0].backup(ctx, w, lock, nil)
	}
	sealed, err := seal.SealStream(w, lock)
	if err == nil {
		err = t.writeTables(ctx, newFrameWriter(sealed), snapshots)
	}
	if err == nil {
		err = sealed.Close()
	}
	if err != nil {
		return fmt.Errorf("back up %s: %w", t.dir, DiskError(err))
	}
	return nil
}

// Restore restores all tables of a backup, or only the named one, and returns their imports. Here
// these tables must have no rows; other tables stay as they are. It restores everything or nothing,
// even if the process dies. See Store.Restore.
func (t *Tables) Restore(
	ctx context.Context, name string, r io.Reader, unlock seal.Unlock,
) ([]Import, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	empty := !slices.ContainsFunc(t.tables(), (*slot).hasRows)
	b, err := OpenArchive(NewInput(ctx, r, &Source{}, 0), unlock)
	if err == nil {
		err = t.restore(b, name)
	}
	if err != nil {
		return nil, fmt.Errorf("restore %s: %w; nothing was restored", t.dir, err)
	}
	imports := []Import{}
	for _, name := range b.wanted {
		imports = append(imports, t.named(name).store.List()...)
	}
	if len(b.wanted) == 1 {
		b.Latest = b.wanted[0]
	}
	if empty && len(t.tables()) > 1 {
		_ = t.setLatest(b.Latest) // without it, commands only need the name of a table
	}
	return imports, nil
}

// restore restores the wanted tables. The caller holds mu.
func (t *Tables) restore(b *Archive, only string) error {
	b.wanted = b.Names
	if only != "" {
		b.wanted = []string{only}
		if !slices.Contains(b.Names, only) {
			return usererr.WithKind(fmt.Errorf("the backup has no table %q; it has: %s", ShortName(only),
				strings.Join(b.Names, ", ")), ErrNoTable)
		}
	}
	var empty []*slot // tables here with the wanted names
	for _, name := range b.wanted {
		switch s := cmp.Or(t.named(name), t.nameless()); {
		case s == nil:
		case s.store == nil:
			return fmt.Errorf("repair or drop the damaged table %s first: %w", s.name(), s.err)
		case s.hasRows():
			return fmt.Errorf("table %s: %w", ShortName(name), ErrHoldsRows)
		default:
			empty = append(empty, s)
		}
	}
	if s := cmp.Or(t.named(b.wanted[0]), t.unused()); s != nil && len(b.wanted) == 1 {
		return restoreOne(b, s.store)
	}
	return t.restoreIntoNew(b, empty)
}

// restoreIntoNew restores tables into new stores, which then take the place of empty ones all at once.
func (t *Tables) restoreIntoNew(b *Archive, empty []*slot) (err error) {
	fresh, err := t.beginTables()
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, fresh.abort()) }()
	var ledger []byte // the last table has the latest
	err = b.Each(func(name string, plain io.Reader) error {
		s, err := fresh.add(name)
		if err != nil {
			return err
		}
		tx, err := s.beginRestore()
		if err != nil {
			return err
		}
		defer tx.Abort()
		if err := tx.readNamed(name, plain); err != nil {
			return err
		}
		ledger = tx.ledger
		var emptied *Store
		if old := t.named(name); old != nil {
			emptied = old.store
		}
		return tx.commitRestore(emptied)
	})
	if err != nil {
		return err
	}
	for _, s := range empty { // no row may arrive there from now on
		tx, err := s.store.beginRestore()
		if err == nil {
			defer tx.Abort()
			err = tx.lockEmpty()
		}
		if err != nil {
			return fmt.Errorf("table %s: %w", ShortName(s.name()), err)
		}
	}
	if err := t.policy.inherit(ledger); err != nil {
		return err
	}
	return fresh.commit(empty...)
}
