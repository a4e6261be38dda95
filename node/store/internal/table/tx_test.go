package table

import (
	"crypto/rand"
	"errors"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"choir.example/internal/data/schemas"
	"choir.example/node/internal/nodetest"
	"choir.example/node/store/internal/engine"
	"choir.example/node/store/internal/forget"
	"choir.example/privacy/seal"
)

// openTable returns an empty table whose rows have an owner, a key and a label.
func openTable(t *testing.T) *Table {
	t.Helper()
	dir := t.TempDir()
	key, err := seal.OpenKeys(filepath.Join(dir, "keys"), rand.Reader)
	must(t, err)
	db, err := engine.Open(dir, engine.Config{Key: key})
	must(t, err)
	t.Cleanup(func() { _ = db.Close() })
	table := New(db, NewPolicy(dir, key))
	edit(t, table, func(tx *Tx) {
		tx.SetSchema(nodetest.ParseSchema(t, `{"name":"t","unit":"row","label":"y","columns":[
			{"name":"who","kind":"id","owner":true,"min":1,"max":99},
			{"name":"n","kind":"id","key":true,"min":1,"max":99},{"name":"y","kind":"boolean"}]}`))
	})
	return table
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// edit runs f in a transaction, and commits it.
func edit(t *testing.T, table *Table, f func(*Tx)) {
	t.Helper()
	tx, err := table.Edit(t.Context())
	must(t, err)
	defer tx.Abort()
	f(tx)
	must(t, tx.Commit())
}

// addRows adds an import with a row for each owner. The keys count from 1.
func addRows(t *testing.T, tx *Tx, owners ...float64) (id string) {
	t.Helper()
	to := tx.NewImport("a.csv", engine.DefaultShares())
	for i, who := range owners {
		_, err := to.Add(schemas.Row{who, float64(i + 1), 1}, engine.Meta{Part: engine.Train})
		must(t, err)
	}
	return to.Import.ID
}

func wantOwners(t *testing.T, table *Table, want ...float64) {
	t.Helper()
	rows, err := table.Rows(engine.Train)
	must(t, err)
	var got []float64
	for _, row := range rows {
		got = append(got, row[0])
	}
	if !slices.Equal(got, want) {
		t.Errorf("the rows belong to %v, want %v", got, want)
	}
}

func TestCommitRefusesAnOwnerWhoWasErasedMeanwhile(t *testing.T) {
	for id, refused := range map[string]bool{"7": true, "8": false} {
		table := openTable(t)
		tx := table.Begin()
		addRows(t, tx, 5, 7)
		who, err := forget.Named(id)
		must(t, errors.Join(err, table.Policy().OrderErasure(who, 0)))
		if err := tx.Commit(); (err != nil) != refused || (len(table.List()) == 0) != refused {
			t.Errorf("after the erasure of %s: %v, %d imports", id, err, len(table.List()))
		}
		must(t, table.TestHooks().CheckLeaks())
	}
}

func TestCommitHidesTheRowsOfSuspendedOwners(t *testing.T) {
	table := openTable(t)
	who, err := forget.Named("7")
	must(t, err)
	table.Policy().Suspend(who, false)
	edit(t, table, func(tx *Tx) { addRows(t, tx, 5, 7, 9) })
	wantOwners(t, table, 5, 9)
	table.Policy().Suspend(nil, true)
	must(t, table.ApplySuspensions(t.Context()))
	wantOwners(t, table, 5, 9)
	table.Policy().Suspend(nil, false)
	must(t, table.ApplySuspensions(t.Context()))
	wantOwners(t, table, 5, 7, 9)
}

func TestDryRunAndEndedTransactionsCommitNothing(t *testing.T) {
	table := openTable(t)
	tx := table.Begin()
	must(t, tx.DryRun(nil, nil))
	addRows(t, tx, 5)
	must(t, tx.Commit())
	aborted := table.Begin()
	addRows(t, aborted, 6)
	aborted.Abort()
	nodetest.WantError(t, aborted.Commit(), "has already ended")
	// neither earlier transaction still holds the lock
	edit(t, table, func(tx *Tx) { addRows(t, tx, 7) })
	wantOwners(t, table, 7)
}

// The key index is built from the stored rows. A key keeps its first-seen day after its row is
// removed.
func TestKeyIndexOutlivesRows(t *testing.T) {
	table, id := openTable(t), ""
	table.TestHooks().SetNow(func() time.Time { return time.Unix(1e9, 0) })
	edit(t, table, func(tx *Tx) { id = addRows(t, tx, 5, 7) })
	check := func(tx *Tx) {
		index, err := tx.OpenKeyIndex(t.Context())
		must(t, err)
		defer index.Close()
		for n, want := range map[float64]int64{1: 1e9, 2: 1e9, 3: 0} {
			key, _ := RowKey(schemas.NewKeys(tx.Schema()), schemas.Row{1, n, 1})
			if e, _, err := index.Find(key); err != nil || e.First != want {
				t.Errorf("key %v was first seen at %d, want %d; error %v", n, e.First, want, err)
			}
		}
	}
	edit(t, table, check)
	_, err := table.Delete(id)
	must(t, err)
	edit(t, table, check)
}

func TestImportLogIsWrittenOnceAnHour(t *testing.T) {
	table, writes := openTable(t), 0
	for n := range 6 {
		table.TestHooks().SetNow(
			func() time.Time { return time.Date(2026, 3, 4, 12, 20*n, 0, 0, time.UTC) })
		edit(t, table, func(tx *Tx) {
			tx.LogRows()
			if tx.HasWrites() {
				writes++
			}
		})
	}
	if writes != 2 {
		t.Errorf("written %d times in two hours", writes)
	}
}
