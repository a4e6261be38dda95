package store

import (
	"context"
	"errors"
	"path/filepath"

	"choir.example/internal/platform/osfile"
	"choir.example/node/store/internal/engine"
	"choir.example/node/store/internal/recovery"
)

// Scrub reads every row and page slowly, and remembers which are damaged. Other users of the store
// wait for a few rows at most.
func (s *Store) Scrub(ctx context.Context) error { return recovery.Scrub(ctx, s.table) }

// FileDamaged reports whether the file is known to be damaged. The store then takes no more rows.
func (s *Store) FileDamaged() bool { return s.table.FileDamaged() }

// DamagedRows returns the number of rows known to be damaged, without deleted ones. Damage affects
// all rows of a block.
func (s *Store) DamagedRows() (n int) { return s.table.DamagedRows() }

// Damage describes the known damage and how to repair it. It returns an empty string if there is
// none.
func (s *Store) Damage() string { return s.table.Damage() }

// Repair reads all tables, or only the named one. It drops the blocks of rows that are damaged, and
// rewrites the other damaged parts. Sound rows stay as they are. Each table is repaired whole or
// not at all, also if the process dies. With dryRun it only says what it would do.
//
// If a table's file had to be rebuilt, calls of its former Store fail from then on.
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
	_ = t.FinishErasures(ctx) // damage may have held them up; Erasing tells of a failure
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

// rebuild repairs a table by way of a new file. The caller holds mu.
func (t *Tables) rebuild(ctx context.Context, s *slot, r *Repair, dryRun bool) error {
	if s.store == nil && !errors.Is(s.err, engine.ErrDamaged) {
		return s.err
	}
	return recovery.Rebuild(ctx, s.dir, engine.Config{Key: t.key.Sub("store"), Log: t.log},
		t.policy, s.table(), r, dryRun,
		func(path string) error { return t.swap(ctx, s, path) })
}

// swap gives a table another file, and opens it again.
func (t *Tables) swap(ctx context.Context, s *slot, path string) error {
	if s.store != nil {
		_ = s.store.Close() // nothing in it is needed any more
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
