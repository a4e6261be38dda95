package table

import (
	"context"
	"errors"
	"path/filepath"
	"time"

	"choir.example/internal/data/schemas"
	"choir.example/node/store/internal/engine"
	"choir.example/node/store/internal/forget"
	"choir.example/node/store/internal/sorter"
)

// Tx is a transaction that keeps a table consistent. When it commits, it blocks the rows of erased
// customers, hides the rows of suspended customers, and updates the data that is derived from rows.
type Tx struct {
	*engineTx
	table      *Table
	tombstones *forget.Tombstones // the node's tombstones when the transaction started
	staging    bool               // the transaction started without the edit lock
	restore    bool               // the transaction restores a backup
	// `gated` is true if the transaction adds new rows. The NewGate method sets this field when it
	// creates the filter for those rows.
	gated bool
	// A restore's commit sets the tombstones that its backup lacked, and counts the rows they removed.
	Replayed     forget.Tombstones
	ReplayedRows int
}

// Edit starts a transaction that holds the edit lock until it ends.
func (t *Table) Edit(ctx context.Context) (*Tx, error) {
	tx, err := t.engineDB.Edit(ctx)
	if err != nil {
		return nil, err
	}
	return t.newTx(tx, false), nil
}

// Join is like Edit, for a small transaction that may share a sync; see engine.DB.Join.
func (t *Table) Join(ctx context.Context) (*Tx, error) {
	tx, err := t.engineDB.Join(ctx)
	if err != nil {
		return nil, err
	}
	return t.newTx(tx, false), nil
}

// Begin starts a transaction for new imports. The transaction writes rows without holding the
// table's edit lock. The rows stay invisible until the commit.
func (t *Table) Begin() *Tx { return t.newTx(t.engineDB.Begin(), true) }

// BeginRestore starts a transaction that fills an empty table from a backup.
func (t *Table) BeginRestore() (*Tx, error) {
	base, err := t.engineDB.BeginRestore()
	if err != nil {
		return nil, err
	}
	tx := t.newTx(base, true)
	tx.restore = true
	return tx, nil
}

func (t *Table) newTx(tx *engine.Tx, staging bool) *Tx {
	return &Tx{engineTx: tx, table: t, tombstones: t.policy.tombstones.Load(), staging: staging}
}

// Commit acquires the edit lock and commits the transaction. Before committing, it blocks the rows
// of erased customers, hides the rows of suspended customers, and updates the data that is derived
// from rows.
func (tx *Tx) Commit() error {
	defer tx.Abort()
	if err := tx.Lock(context.Background()); err != nil || tx.IsDryRun() {
		return err
	}
	if tx.restore {
		tx.dropReplacedPredictions()
	}
	err := errors.Join(tx.enforceTombstones(), tx.hideSuspended(), tx.invalidateCopies(),
		tx.noteLateOwners())
	if err != nil {
		return err
	}
	tx.pruneVectors()
	return tx.engineTx.Commit()
}

// DropImport removes an import with its rows. The import log still records when the import arrived.
func (tx *Tx) DropImport(id string) {
	if tx.Base().Import(id) != nil {
		tx.keepImportLog()
	}
	tx.engineTx.DropImport(id)
}

// SplitsByPeriod reports whether Schema.SplitBy applies to new rows with the default percentages.
func (tx *Tx) SplitsByPeriod() bool {
	return schemas.PeriodsOf(tx.Schema()).Exist() && !tx.table.policy.IgnoresSplitBy.Load()
}

// Now returns the arrival time for new rows.
func (tx *Tx) Now() time.Time { return tx.table.Now() }

// Dir returns the table's directory, for temporary files.
func (tx *Tx) Dir() string { return filepath.Dir(tx.table.Path()) }

// NewSorter returns an external sorter that keeps its temporary files in the table's directory.
func (tx *Tx) NewSorter() *sorter.Sorter { return tx.table.newSorter() }

func (t *Table) newSorter() *sorter.Sorter { return sorter.New(filepath.Dir(t.Path())) }
