package store

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"choir.example/internal/present/names"
	"choir.example/internal/usererr"
	"choir.example/node/store/internal/engine"
	"choir.example/node/store/internal/ingest"
	"choir.example/node/store/internal/recovery"
	"choir.example/node/store/internal/table"
	"choir.example/privacy/seal"
)

// Backup writes the schema, imports, rows and feedback to w as one age-encrypted file. The node's
// identity is not included. An interrupted backup is incomplete, and Restore rejects it. If
// progress is not nil, it is called with the number of rows written and the total.
func (s *Store) Backup(
	ctx context.Context, w io.Writer, lock seal.Lock, progress func(done, rows int64),
) error {
	b := recovery.NewBackup(s.table, s.ledger())
	defer b.Close()
	return b.Write(ctx, w, lock, progress)
}

// Restore reads a backup into a store that has no rows. It is atomic: nothing is restored if the
// backup is damaged, truncated or encrypted for another key, or if ctx is cancelled. The restored
// imports get new encryption keys and ids. The size argument is the size of the backup in bytes, or
// 0 if unknown. If progress is not nil, it is called with the number of bytes read and that size.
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

// RestoredUntil returns a Unix time by which all rows from a backup had arrived, or 0 if the table
// was never restored.
func (sn *Snapshot) RestoredUntil() int64 { return recovery.RestoredUntil(sn.base) }

// IsCatchingUp reports whether the table may have forgotten row keys, as it may after a restore.
// Private jobs with a window then exclude rows with new keys, which could get a second budget.
func (s *Store) IsCatchingUp() bool { return s.table.IsCatchingUp() }

// EndCatchUp makes IsCatchingUp false. Call it only after restoring the final backup of a table
// that was not catching up.
func (s *Store) EndCatchUp(ctx context.Context) error { return s.table.EndCatchUp(ctx) }

// ledger returns the privacy ledger that this store shares with the node's other tables, or nil if
// there is none.
func (s *Store) ledger() Ledger {
	if s.tables == nil {
		return nil
	}
	return s.tables.ledger
}

// SetLedger sets the privacy ledger to include in all backups and restores of the tables. Call it
// before the first backup or restore.
func (t *Tables) SetLedger(l Ledger) { t.ledger = l }

// SetReceipts sets the source of the node's completed erasure orders, which backups include.
func (t *Tables) SetReceipts(receipts func() []byte) { t.receipts = receipts }

// SetHTTPToken sets the source of the prediction server's bearer token, which backups include. A
// restore never stores the token in a table; see Restoring.
func (t *Tables) SetHTTPToken(token func() string) { t.httpToken = token }

// Backup writes all tables to w as one age-encrypted file, or only the named table if name is not
// empty. It fails if one of these tables cannot be opened. See Store.Backup.
func (t *Tables) Backup(ctx context.Context, name string, w io.Writer, lock seal.Lock) error {
	return t.backup(ctx, name, w, lock, func(*recovery.Backup) error { return nil })
}

// BackupSound is like Backup, but omits damaged blocks of rows from the backup. It first reads all
// rows to find the damage. It calls the `lacks` callback once for each import that has damaged
// blocks.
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

// backup implements Backup and BackupSound. Before it writes anything, it calls the `prepare`
// callback for each table.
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
		err = fmt.Errorf("repair or drop the damaged tables, or back up the other tables "+
			"individually: %w",
			err)
	}
	if err != nil {
		return fmt.Errorf("back up %s: %w", t.dir, err)
	}
	var receipts []byte
	if t.receipts != nil {
		receipts = t.receipts() // before the snapshots, which must reflect these erasures
	}
	var backups []*recovery.Backup
	for _, s := range all {
		b := recovery.NewBackup(s.table, t.ledger)
		b.Receipts = receipts
		if t.httpToken != nil {
			b.HTTPToken = t.httpToken()
		}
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

// Restore restores all tables of a backup, or only the named table if name is not empty, and
// returns the restored imports. Existing tables with the same names must be empty; other tables are
// not changed. The restore is atomic, even if the process crashes. See Store.Restore.
func (t *Tables) Restore(
	ctx context.Context, name string, r io.Reader, unlock seal.Unlock,
) ([]Import, error) {
	return t.RestoreWith(ctx, name, r, unlock, &Restoring{})
}

// UnlockBackup derives the key of a backup, so that Restore can run in a process with little memory.
// It returns the arguments for Restore.
func UnlockBackup(r io.Reader, unlock seal.Unlock) (seal.Unlock, io.Reader, error) {
	unlock, r, err := recovery.Unlock(r, unlock)
	if err != nil {
		err = fmt.Errorf("restore: %w; nothing was restored", err)
	}
	return unlock, r, err
}

// Restoring lets the caller of RestoreWith follow a restore.
type Restoring struct {
	// Before, if set, gets the backup's ledger (or nil) before the rows become visible. Tables is set
	// by then. If Before fails, nothing is restored.
	Before func(ledger []byte) error
	recovery.Summary
	Alone bool // the node had no other rows
}

// RestoreWith is like Restore, but also fills in `how`.
func (t *Tables) RestoreWith(
	ctx context.Context, name string, r io.Reader, unlock seal.Unlock, how *Restoring,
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
		how.Tables, how.Alone = wanted, empty
		err = t.restore(b, how)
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
		// Restore the choice of default table. If this fails, the restore is still complete, but
		// commands will need an explicit table name.
		_ = t.setLatest(b.Latest)
	}
	return imports, nil
}

// wantedTables returns the names of the tables to restore from a backup. If a table name is given,
// it returns just that name, or an error if the backup has no such table. If the name is empty, it
// returns all tables in the backup.
func wantedTables(b *recovery.Archive, only string) ([]string, error) {
	switch {
	case only == "":
		return b.Names, nil
	case slices.Contains(b.Names, only):
		return []string{only}, nil
	case slices.Contains(b.Names, names.Resolve(only)):
		return []string{names.Resolve(only)}, nil
	}
	return nil, usererr.WithKind(fmt.Errorf("the backup has no table %q; its tables are: %s",
		table.ShortName(only), strings.Join(b.Names, ", ")), ErrNoTable)
}

// restore restores the named tables from the backup. The caller must hold t.mu.
func (t *Tables) restore(b *recovery.Archive, how *Restoring) error {
	wanted := how.Tables
	// Collect the existing empty tables that the restored tables will replace.
	var empty []*slot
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
		return t.restoreInPlace(b, how, s.store)
	}
	return t.restoreIntoNew(b, how, empty)
}

// restoreInPlace restores one table into the open store s.
func (t *Tables) restoreInPlace(b *recovery.Archive, how *Restoring, s *Store) error {
	r, err := recovery.BeginRestore(s.table)
	if err != nil {
		return err
	}
	defer r.Abort()
	if err := b.Each(how.Tables, r.Read); err != nil {
		return err
	}
	if err := r.PassLedger(t.ledger, how.Before); err != nil {
		return err
	}
	defer r.AddTo(&how.Summary)
	return r.Commit(s.table)
}

// restoreIntoNew restores the tables named in `how` into new stores. Once all of them are
// restored, the new stores atomically replace the existing empty tables listed in `empty`.
func (t *Tables) restoreIntoNew(b *recovery.Archive, how *Restoring, empty []*slot) (err error) {
	fresh, err := t.beginTables()
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, fresh.abort()) }()
	// Remember the last table restored. It has the backup's newest copy of the privacy ledger,
	// which is handed to the node at the end of this function.
	var last *recovery.Restore
	err = b.Each(how.Tables, func(name string, plain io.Reader) error {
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
		defer last.AddTo(&how.Summary)
		return last.Commit(emptied)
	})
	if err != nil {
		return err
	}
	// Lock the empty tables that are about to be replaced, so that no rows can be added to them in
	// the meantime.
	for _, s := range empty {
		r, err := recovery.BeginRestore(s.table())
		if err == nil {
			defer r.Abort()
			err = r.Lock()
		}
		if err != nil {
			return fmt.Errorf("table %s: %w", table.ShortName(s.name()), err)
		}
	}
	if err := last.PassLedger(t.ledger, how.Before); err != nil {
		return err
	}
	return fresh.commit(empty...)
}
