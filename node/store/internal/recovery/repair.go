package recovery

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"choir.example/node/store/internal/engine"
	"choir.example/node/store/internal/table"
)

// Repair reports what a repair did to a table or, in a dry run, what it would do.
type Repair struct {
	Table string `json:"table"`
	Rows  int    `json:"rows"` // number of rows that remain
	Lost  []Loss `json:"lost,omitempty"`
	// Repaired describes the damaged parts, other than rows, that the repair rewrites.
	Repaired []string `json:"mended,omitempty"`
	Warnings []string `json:"warnings,omitempty"`
	Failed   string   `json:"failed,omitempty"` // why the table was not repaired, and what to do
	// Blocked describes damage outside the table, and what to do about it. Such damage prevents the
	// table from accepting rows, and a repair cannot fix it.
	Blocked string `json:"blocked,omitempty"`
}

// Loss reports how many rows of an import were lost to damage.
type Loss struct {
	Table  string `json:"table"`
	Import string `json:"import"` // the import's id
	File   string `json:"file"`
	Rows   int    `json:"rows"`
}

// Sound reports whether the table needed no repair.
func (r *Repair) Sound() bool { return len(r.Lost)+len(r.Repaired) == 0 && r.Failed == "" }

// noteLost adds the given count to the number of rows that an import has lost.
func (r *Repair) noteLost(of *engine.ImportRecord, rows int) {
	id := of.Public().ID
	i := slices.IndexFunc(r.Lost, func(l Loss) bool { return l.Import == id })
	if i < 0 {
		i, r.Lost = len(r.Lost), append(r.Lost, Loss{Table: r.Table, Import: id, File: of.File})
	}
	r.Lost[i].Rows += rows
}

// RepairTable repairs a table whose file structure is intact. It drops the damaged blocks of rows,
// and repairs damaged metadata such as the key index. It records the result in r. If dryRun is
// true, it commits nothing.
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
		// There is nothing to repair, but checkpoint and remove the journal anyway, because its
		// pages may be damaged.
		err = tx.EndJournal()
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

// repairValues repairs the table's named values, which hold its metadata. It corrects single-bit
// errors, and removes the values that cannot be corrected. It then rebuilds damaged indexes from
// the rows and the remaining index pages.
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
		r.noteIndex(keys, fmt.Sprintf("the key index lost the keys of rows that are no longer stored. "+
			"If imported again, these rows could get a second privacy budget. To prevent that, private "+
			"jobs with a window will skip %.3g %% of new keys in this table from now on; a new table "+
			"would not be affected",
			100*keys.Share))
	}
	tokens, err := tx.RepairTokenIndex()
	if tokens != nil {
		r.noteIndex(tokens, "a batch from the last seven days may be stored twice if it is sent "+
			"again, unless its rows have keys")
	}
	return err
}

// noteIndex adds a repaired index to the report. If the index lost entries, noteIndex also adds the
// given warning to the report.
func (r *Repair) noteIndex(index *table.IndexRepair, warning string) {
	r.noteRepaired(table.DescribeValue(index.Name))
	if index.Lossy {
		r.Warnings = append(r.Warnings, warning)
	}
}

func (r *Repair) noteRepaired(part string) {
	if !slices.Contains(r.Repaired, part) {
		r.Repaired = append(r.Repaired, part)
	}
}
