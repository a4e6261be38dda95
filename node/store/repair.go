package store

import (
	"context"
	"errors"
	"path/filepath"

	"choir.example/internal/platform/osfile"
	"choir.example/node/store/internal/engine"
	"choir.example/node/store/internal/recovery"
)

// Scrub reads every row and page at a limited rate, and records any damage that it finds. It blocks
// other users of the store only briefly.
func (s *Store) Scrub(ctx context.Context) error { return recovery.Scrub(ctx, s.table) }

// FileDamaged reports whether the structure of the store's file is known to be damaged. If so, the
// store rejects new rows.
func (s *Store) FileDamaged() bool { return s.table.FileDamaged() }

// DamagedRows returns the number of rows that are known to be damaged, excluding deleted rows.
// Damage to a block affects all of its rows.
func (s *Store) DamagedRows() (n int) { return s.table.DamagedRows() }

// Damage describes the known damage and how to repair it. It returns "" if no damage is known.
func (s *Store) Damage() string { return s.table.Damage() }

// Repair checks and repairs all tables, or only the named table if name is not empty. It drops
// damaged blocks of rows and rewrites other damaged data; undamaged rows are not changed. The
// repair of each table is atomic, even if the process crashes. If dryRun is true, Repair only
// reports what it would do.
//
// If a table's file has to be rebuilt, later calls on its previous Store fail.
func (t *Tables) Repair(ctx context.Context, name string, dryRun bool) ([]Repair, error) {
	all, err := t.repair(ctx, name, dryRun)
	if lost := t.LostTombstones(); lost != nil && err == nil {
		if len(all) == 0 {
			return nil, lost
		}
		for i := range all {
			all[i].Blocked = lost.Error()
		}
	}
	if err != nil || dryRun {
		return all, err
	}
	// Retry any erasures that the damage prevented from finishing. If they fail again,
	// Tables.Erasing still reports them, so the error is ignored here.
	_ = t.FinishErasures(ctx)
	t.policy.SignalLinked()
	return all, nil
}

func (t *Tables) repair(ctx context.Context, name string, dryRun bool) ([]Repair, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	slots := t.tables()
	if name != "" {
		s, err := t.find(name)
		if err != nil {
			return nil, err
		}
		slots = []*slot{s}
	}
	all := []Repair{}
	for _, s := range slots {
		r := Repair{Table: s.name()}
		var err error
		if s.store == nil || s.store.table.VerifyFile(ctx) != nil {
			err = t.rebuild(ctx, s, &r, dryRun)
		} else {
			err = recovery.RepairTable(ctx, s.store.table, &r, dryRun)
		}
		if err != nil && ctx.Err() != nil {
			return nil, ctx.Err()
		}
		if err != nil {
			r = Repair{Table: s.name(), Failed: engine.DiskError(err).Error()}
		}
		all = append(all, r)
	}
	return all, nil
}

// rebuild repairs a table by salvaging its data into a new file. The caller must hold t.mu.
func (t *Tables) rebuild(ctx context.Context, s *slot, r *Repair, dryRun bool) error {
	if s.store == nil && !errors.Is(s.err, engine.ErrDamaged) {
		return s.err
	}
	return recovery.Rebuild(ctx, s.dir, engine.Config{Key: t.key.Sub("store"), Log: t.log},
		t.policy, s.table(), r, dryRun,
		func(path string) error { return t.swap(ctx, s, path) })
}

// swap replaces a table's file with the file at path, and reopens the table.
func (t *Tables) swap(ctx context.Context, s *slot, path string) error {
	if s.store != nil {
		_ = s.store.Close() // the old file is about to be replaced
	}
	err := osfile.Rename(path, filepath.Join(s.dir, FileName))
	if err == nil {
		err = osfile.SyncDir(s.dir)
	}
	fresh := t.openSlot(s.dir)
	if fresh.store != nil {
		err = errors.Join(err, fresh.store.table.HideErasedAndSuspended(context.WithoutCancel(ctx)))
	}
	if fresh.first {
		t.first.Store(fresh.store)
	}
	t.replace([]*slot{s}, fresh)
	return errors.Join(err, fresh.err)
}
