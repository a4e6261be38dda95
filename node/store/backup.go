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
	"choir.example/node/store/internal/engine"
	"choir.example/node/store/internal/ingest"
	"choir.example/node/store/internal/recovery"
	"choir.example/node/store/internal/table"
	"choir.example/privacy/seal"
)

// Backup writes schema, imports, rows and feedback as one age file. It leaves out the node's
// identity. An interrupted backup lacks its end, and Restore refuses it. progress may be nil; it
// receives numbers of rows.
func (s *Store) Backup(
	ctx context.Context, w io.Writer, lock seal.Lock, progress func(done, rows int64),
) error {
	b := recovery.NewBackup(s.table, s.ledger())
	defer b.Close()
	return b.Write(ctx, w, lock, progress)
}

// Restore reads a backup into a store without rows. It restores everything, or nothing if the
// backup is damaged, cut short or for another key, or if ctx ends. Imports get new keys and ids.
// progress may be nil; it receives numbers of bytes. size is the size of the backup, 0 if unknown.
func (s *Store) Restore(
	ctx context.Context, r io.Reader, unlock seal.Unlock, size int64,
	progress func(done, size int64),
) ([]Import, error) {
	in := ingest.NewInput(ctx, r, &Source{Size: size, Progress: progress})
	if err := recovery.RestoreTable(s.table, in, unlock, s.ledger()); err != nil {
		return nil, fmt.Errorf("restore %s: %w; nothing was restored", s.table.Path(), err)
	}
	return s.List(), nil
}

// ledger returns the ledger of the store's Tables, or nil.
func (s *Store) ledger() Ledger {
	if s.tables == nil {
		return nil
	}
	return s.tables.ledger
}

// SetLedger makes all backups and restores of the tables carry a ledger. Call it before the first.
func (t *Tables) SetLedger(l Ledger) { t.ledger = l }

// Backup writes all tables as one age file, or only the named one. It refuses to leave out a table
// that cannot be opened. See Store.Backup.
func (t *Tables) Backup(ctx context.Context, name string, w io.Writer, lock seal.Lock) error {
	return t.backup(ctx, name, w, lock, func(*recovery.Backup) error { return nil })
}

// BackupSound is Backup without the damaged blocks. It first reads all rows, and calls lacks for
// each import that has such blocks.
func (t *Tables) BackupSound(
	ctx context.Context, name string, w io.Writer, lock seal.Lock, lacks func(Loss),
) error {
	return t.backup(ctx, name, w, lock, func(b *recovery.Backup) error {
		lost, err := b.SkipDamaged(ctx)
		for _, l := range lost {
			lacks(l)
		}
		return err
	})
}

// backup calls prepare with the backup of each table before it writes.
func (t *Tables) backup(
	ctx context.Context, name string, w io.Writer, lock seal.Lock,
	prepare func(*recovery.Backup) error,
) error {
	all, err := t.All()
	alone := name != "" || len(t.tables()) < 2
	if alone {
		all = []*Store{nil}
		all[0], err = t.Find(name)
	} else if err != nil {
		err = fmt.Errorf("repair or drop the damaged tables, or back up the others one by one: %w",
			err)
	}
	if err != nil {
		return fmt.Errorf("back up %s: %w", t.dir, err)
	}
	var backups []*recovery.Backup
	for _, s := range all {
		b := recovery.NewBackup(s.table, t.ledger)
		defer b.Close()
		if err := prepare(b); err != nil {
			return fmt.Errorf("back up %s: %w", s.table.Path(), err)
		}
		backups = append(backups, b)
	}
	if alone {
		return backups[0].Write(ctx, w, lock, nil)
	}
	if err := recovery.WriteArchive(ctx, w, lock, backups, *t.latest.Load()); err != nil {
		return fmt.Errorf("back up %s: %w", t.dir, engine.DiskError(err))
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
	b, err := recovery.OpenArchive(ingest.NewInput(ctx, r, &Source{}), unlock)
	var wanted []string
	if err == nil {
		wanted, err = wantedTables(b, name)
	}
	if err == nil {
		err = t.restore(b, wanted)
	}
	if err != nil {
		return nil, fmt.Errorf("restore %s: %w; nothing was restored", t.dir, err)
	}
	imports := []Import{}
	for _, name := range wanted {
		imports = append(imports, t.named(name).store.List()...)
	}
	if len(wanted) == 1 {
		b.Latest = wanted[0]
	}
	if empty && len(t.tables()) > 1 {
		_ = t.setLatest(b.Latest) // without it, commands only need the name of a table
	}
	return imports, nil
}

// wantedTables returns the names of all tables of a backup, or only one if that is not empty.
func wantedTables(b *recovery.Archive, only string) ([]string, error) {
	switch {
	case only == "":
		return b.Names, nil
	case slices.Contains(b.Names, only):
		return []string{only}, nil
	}
	return nil, usererr.WithKind(fmt.Errorf("the backup has no table %q; it has: %s",
		table.ShortName(only), strings.Join(b.Names, ", ")), ErrNoTable)
}

// restore restores the wanted tables. The caller holds mu.
func (t *Tables) restore(b *recovery.Archive, wanted []string) error {
	var empty []*slot // tables here with the wanted names
	for _, name := range wanted {
		switch s := cmp.Or(t.named(name), t.nameless()); {
		case s == nil:
		case s.store == nil:
			return fmt.Errorf("repair or drop the damaged table %s first: %w", s.name(), s.err)
		case s.hasRows():
			return fmt.Errorf("table %s: %w", table.ShortName(name), ErrHoldsRows)
		default:
			empty = append(empty, s)
		}
	}
	if s := cmp.Or(t.named(wanted[0]), t.unused()); s != nil && len(wanted) == 1 {
		return t.restoreInPlace(b, wanted, s.store)
	}
	return t.restoreIntoNew(b, wanted, empty)
}

// restoreInPlace restores one table into a store that is in use.
func (t *Tables) restoreInPlace(b *recovery.Archive, wanted []string, s *Store) error {
	r, err := recovery.BeginRestore(s.table)
	if err != nil {
		return err
	}
	defer r.Abort()
	if err := b.Each(wanted, r.Read); err != nil {
		return err
	}
	if err := r.PassLedger(t.ledger); err != nil {
		return err
	}
	return r.Commit(s.table)
}

// restoreIntoNew restores tables into new stores, which then take the place of empty ones all at
// once.
func (t *Tables) restoreIntoNew(b *recovery.Archive, wanted []string, empty []*slot) (err error) {
	fresh, err := t.beginTables()
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, fresh.abort()) }()
	var last *recovery.Restore // it has the latest ledger
	err = b.Each(wanted, func(name string, plain io.Reader) error {
		s, err := fresh.add(name)
		if err != nil {
			return err
		}
		if last, err = recovery.BeginRestore(s.table); err != nil {
			return err
		}
		defer last.Abort()
		if err := last.Read(name, plain); err != nil {
			return err
		}
		var emptied *table.Table
		if old := t.named(name); old != nil {
			emptied = old.table()
		}
		return last.Commit(emptied)
	})
	if err != nil {
		return err
	}
	for _, s := range empty { // no row may arrive there from now on
		r, err := recovery.BeginRestore(s.table())
		if err == nil {
			defer r.Abort()
			err = r.Lock()
		}
		if err != nil {
			return fmt.Errorf("table %s: %w", table.ShortName(s.name()), err)
		}
	}
	if err := last.PassLedger(t.ledger); err != nil {
		return err
	}
	return fresh.commit(empty...)
}
