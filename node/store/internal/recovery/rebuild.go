package recovery

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path/filepath"

	"choir.example/node/store/internal/engine"
	"choir.example/node/store/internal/table"
)

// Rebuild repairs a table whose file has damaged pages or a damaged index of blocks and imports. It
// copies the readable data to a new file and runs RepairTable on that file. It then calls `install`
// with the new file's path, and `install` must replace the old file. `live` is the open table, or
// nil if the table could not be opened.
func Rebuild(
	ctx context.Context, dir string, cfg engine.Config, policy *table.Policy, live *table.Table,
	r *Repair, dryRun bool, install func(path string) error,
) (err error) {
	salvage := engine.Salvage
	// Take the edit lock, to wait for any transaction that started before the damage was found.
	if live != nil {
		tx, err := live.Edit(ctx)
		if err != nil {
			return err
		}
		defer tx.Abort()
		salvage = live.Salvage
	}
	salvaged, err := salvage(ctx, dir, cfg)
	if errors.Is(err, engine.ErrUnsalvageable) {
		return fmt.Errorf("%s cannot be repaired: %w; run choir data drop %s --yes, then restore a "+
			"backup or import the data again", filepath.Join(dir, engine.FileName), err, r.Table)
	} else if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, salvaged.Discard()) }()
	r.noteSalvage(salvaged)
	next := table.New(salvaged.DB, policy)
	if err := adoptSalvaged(ctx, next, salvaged, r); err != nil {
		return err
	}
	if err := RepairTable(ctx, next, r, dryRun); err != nil || dryRun {
		return err
	}
	if err := salvaged.Finish(); err != nil {
		return err
	}
	return install(next.Path())
}

// noteSalvage adds to the repair report what was lost or recreated while the table's readable data
// was copied to a new file.
func (r *Repair) noteSalvage(s *engine.Salvaged) {
	r.Table = cmp.Or(s.Table, r.Table)
	for _, id := range s.Recreated {
		r.noteRepaired("the record of import " + id)
	}
	r.noteRepaired("the table's file")
	for _, lost := range s.Lost {
		r.noteLost(lost.Import, lost.Rows)
	}
	if s.Incomplete {
		r.Warnings = append(r.Warnings, "part of the table's index was lost, so more rows may be "+
			"missing than are reported here")
	}
	if s.JournalDamaged {
		r.Warnings = append(r.Warnings, fmt.Sprintf("the journal is damaged: up to %d of the newest "+
			"batches and outcomes were lost; send them again", engine.JournalPages))
	}
}

// adoptSalvaged checks the schema of a table that was recovered from a damaged file. If row keys
// may have been lost, it also marks the key index for rebuilding and adds a warning to the report.
func adoptSalvaged(ctx context.Context, t *table.Table, s *engine.Salvaged, r *Repair) error {
	tx, err := t.Edit(ctx)
	if err != nil {
		return err
	}
	defer tx.Abort()
	if err := tx.AdoptSchema(s); err != nil {
		return err
	}
	if (s.Incomplete || s.JournalDamaged) && table.KeyColumns(tx.Schema()) != nil {
		r.Warnings = append(r.Warnings, "some row keys may have been lost, so import the lost rows "+
			"before any other rows. As after a restore, private jobs with a window will exclude rows with "+
			"new keys that arrive during one 24-hour period")
		if err := tx.MarkKeysLost(); err != nil {
			return err
		}
	}
	return tx.Commit()
}
