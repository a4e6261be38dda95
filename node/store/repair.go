package store

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"choir.example/node/store/internal/forget"

	"go.etcd.io/bbolt"
)

// Repair says what a repair did to a table, or would do.
type Repair struct {
	Table string `json:"table"`
	Rows  int    `json:"rows"` // that stay
	Lost  []Loss `json:"lost,omitempty"`
	// the parts besides rows that were damaged, and are written anew
	Mended   []string `json:"mended,omitempty"`
	Warnings []string `json:"warnings,omitempty"`
	Failed   string   `json:"failed,omitempty"` // why the table is as before, and what to do
	// damage elsewhere that no repair mends and that keeps the table from taking rows, and its cure
	Blocked string `json:"blocked,omitempty"`
}

// Loss is the rows that damage has taken from an import.
type Loss struct {
	Table  string `json:"table"`
	Import string `json:"import"` // its id
	File   string `json:"file"`
	Rows   int    `json:"rows"`
}

// Sound reports whether the table needed no repair.
func (r *Repair) Sound() bool { return len(r.Lost)+len(r.Mended) == 0 && r.Failed == "" }

// lose adds rows to the loss of an import.
func (r *Repair) lose(of *record, rows int) {
	id := of.public().ID
	i := slices.IndexFunc(r.Lost, func(l Loss) bool { return l.Import == id })
	if i < 0 {
		i, r.Lost = len(r.Lost), append(r.Lost, Loss{Table: r.Table, Import: id, File: of.File})
	}
	r.Lost[i].Rows += rows
}

// Repair reads all tables, or only the named one. It drops the blocks of rows that are damaged, and
// writes the other damaged parts anew. Sound rows stay as they are. Each table is repaired whole or
// not at all, also if the process dies. With dryRun it only says what it would do.
//
// If a table's file had to be written anew, calls of its former Store fail from then on.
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
		if s.store == nil || s.store.checkFile(ctx) != nil {
			err = t.rebuild(ctx, s, &r, dryRun)
		} else {
			err = s.store.repair(ctx, &r, dryRun)
		}
		if err != nil && ctx.Err() != nil {
			return nil, ctx.Err()
		}
		if err != nil {
			r = Repair{Table: s.name(), Failed: diskError(err).Error()}
		}
		all = append(all, r)
	}
	return all, nil
}

// checkFile returns an error if the file is damaged outside the blobs, and then stops all writing.
func (s *Store) checkFile(ctx context.Context) error {
	if s.FileDamaged() {
		return errDamaged
	}
	if s.lockEdits(ctx) != nil {
		return nil
	}
	defer func() { <-s.edits }()
	err := s.exclusively(func() error { return checkPages(s.path) })
	if err == nil {
		err = s.checkDirectory()
	}
	if errors.Is(err, errDamaged) {
		s.damages.stopWriting(err)
		return err
	}
	return nil // the repair meets any other error again
}

// repair drops damaged blocks and mends the values, in a store whose file is sound otherwise.
func (s *Store) repair(ctx context.Context, r *Repair, dryRun bool) error {
	c, err := s.edit(ctx)
	if err != nil {
		return err
	}
	defer c.abort()
	c.urgent = true
	damaged, err := c.base.damagedBlocks(ctx)
	if err != nil {
		return err
	}
	for _, b := range damaged {
		own := c.ownImport(b.owner)
		own.Lost += b.rows()
		r.lose(own, b.rows())
		c.drop(b.place)
		r.Rows -= b.rows()
	}
	r.Rows += int(c.base.rows())
	if err := c.mendValues(ctx, r); err != nil || dryRun {
		return err
	}
	if len(c.written)+len(c.values) > 0 {
		c.repairs, c.endsJournal = true, true
		err = c.commit()
	} else {
		err = c.endJournal() // its pages may be damaged
	}
	c.abort()
	if err != nil {
		return err
	}
	return s.recheckAnswers(ctx)
}

// recheckAnswers mends the bucket of answers, if it has changed since the store was opened.
func (s *Store) recheckAnswers(ctx context.Context) error {
	if err := s.lockEdits(ctx); err != nil {
		return err
	}
	defer func() { <-s.edits }()
	err := s.view(func(tx *bbolt.Tx) error { return s.loadDrift(tx, s.state.Load()) })
	if err != nil {
		return err
	}
	return s.mendAnswers()
}

// damagedBlocks reads all blocks, and returns those that are damaged.
func (sn *Snapshot) damagedBlocks(ctx context.Context) (damaged []*block, err error) {
	var rows Batch
	for _, b := range sn.state.inOrder() {
		err := cmp.Or(ctx.Err(), sn.read(b, &rows))
		if errors.As(err, new(*rowError)) {
			damaged = append(damaged, b)
		} else if err != nil {
			return nil, err
		}
	}
	return damaged, nil
}

// hideForgotten hides the rows of a table that was closed while owners were suspended or erased.
func (t *Tables) hideForgotten(ctx context.Context, s *Store) (err error) {
	if s.Schema() == nil || len(forget.OwnersOf(s.Schema())) == 0 {
		return nil
	}
	for bit, owners := range map[uint8]forget.Tombstones{
		hiddenSuspended: *t.forgetting.suspended.Load(),
		hiddenErased:    t.forgetting.tombstones().Orders(),
	} {
		if len(owners) > 0 {
			err = errors.Join(err, s.hideOwners(ctx, bit, owners))
		}
	}
	return err
}
