package recovery

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"choir.example/node/store/internal/engine"
	"choir.example/node/store/internal/table"
)

// Repair says what a repair did to a table, or would do.
type Repair struct {
	Table string `json:"table"`
	Rows  int    `json:"rows"` // that stay
	Lost  []Loss `json:"lost,omitempty"`
	// the parts besides rows that were damaged, and are rewritten
	Mended   []string `json:"mended,omitempty"`
	Warnings []string `json:"warnings,omitempty"`
	Failed   string   `json:"failed,omitempty"` // why the table is as before, and what to do
	// damage elsewhere that keeps the table from taking rows and is beyond a repair, and what to do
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

// noteLost adds rows to the loss of an import.
func (r *Repair) noteLost(of *engine.ImportRecord, rows int) {
	id := of.Public().ID
	i := slices.IndexFunc(r.Lost, func(l Loss) bool { return l.Import == id })
	if i < 0 {
		i, r.Lost = len(r.Lost), append(r.Lost, Loss{Table: r.Table, Import: id, File: of.File})
	}
	r.Lost[i].Rows += rows
}

// RepairTable drops damaged blocks and repairs the values of a table whose file is sound otherwise.
func RepairTable(ctx context.Context, t *table.Table, r *Repair, dryRun bool) error {
	tx, err := t.Edit(ctx)
	if err != nil {
		return err
	}
	defer tx.Abort()
	tx.UseReserve()
	damaged, err := damagedBlocks(ctx, t)
	if err != nil {
		return err
	}
	for _, b := range damaged {
		own := tx.EditImport(b.ImportID)
		own.Lost += b.Len()
		r.noteLost(own, b.Len())
		tx.DropBlock(b.Place)
		r.Rows -= b.Len()
	}
	r.Rows += int(tx.Base().Len())
	if err := repairValues(ctx, t, tx, r); err != nil || dryRun {
		return err
	}
	if tx.HasWrites() {
		tx.MarkRepair()
		err = tx.Commit()
	} else {
		err = tx.EndJournal() // its pages may be damaged
	}
	tx.Abort()
	if err != nil {
		return err
	}
	return t.RecheckFeedbackIndex(ctx)
}

func damagedBlocks(ctx context.Context, t *table.Table) ([]*engine.Block, error) {
	sn := t.Pin()
	defer sn.Close()
	return sn.DamagedBlocks(ctx)
}

// repairValues rewrites the damaged values. Those of the indexes follow from the rows and the
// other pages, unless only a bit has flipped.
func repairValues(ctx context.Context, t *table.Table, tx *table.Tx, r *Repair) error {
	for _, name := range tx.Base().ValueNames("") {
		_, err := tx.Value(name)
		if !errors.Is(err, engine.ErrDamaged) || t.Broken() {
			if err := errors.Join(err, ctx.Err()); err != nil {
				return err
			}
			continue
		}
		if err := tx.RepairValue(name); err != nil {
			return err
		}
		r.noteRepaired(table.DescribeValue(name))
	}
	return repairIndexes(ctx, tx, r)
}

func repairIndexes(ctx context.Context, tx *table.Tx, r *Repair) error {
	keys, err := tx.RepairKeyIndex(ctx)
	if err != nil {
		return err
	}
	if keys != nil {
		r.noteIndex(keys, fmt.Sprintf("the index has forgotten keys of rows that are gone. So "+
			"that none gets a second privacy budget, jobs with a window leave out %.3g %% of "+
			"new keys from now on; a new table does not", 100*keys.Share))
	}
	tokens, err := tx.RepairTokenIndex()
	if tokens != nil {
		r.noteIndex(tokens, "a batch of the last seven days may count twice if it is sent again, "+
			"unless its rows have keys")
	}
	return err
}

// noteIndex reports a repaired index, with a warning if it has lost entries.
func (r *Repair) noteIndex(index *table.IndexRepair, warning string) {
	r.noteRepaired(table.DescribeValue(index.Name))
	if index.Lossy {
		r.Warnings = append(r.Warnings, warning)
	}
}

func (r *Repair) noteRepaired(part string) {
	if !slices.Contains(r.Mended, part) {
		r.Mended = append(r.Mended, part)
	}
}
