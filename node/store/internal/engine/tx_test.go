package engine

import (
	"errors"
	"fmt"
	"testing"

	"choir.example/internal/data/schemas"
	"choir.example/internal/testutil/tier"
	"choir.example/node/internal/nodetest"
)

// A rewrite that spans several transactions, with new rows, a value and a new key, is atomic.
// Afterwards the current keys cannot decrypt anything in an older copy of the file.
func TestRewriteSurvivesAFaultAtEachWrite(t *testing.T) {
	tier.Long.Require(t)
	dir := t.TempDir()
	db := bulkyDB(t, dir, 5000)
	must(t, db.Close())
	outcomes := map[int]int{}
	atEachWrite(t, dir, func(db *DB) error {
		return commitEdit(t, db, func(tx *Tx) error {
			tx.Destroy()
			n := 0
			if err := dropRows(tx,
				func(schemas.Row, *Meta) bool { n++; return n%10 == 0 }); err != nil {
				return err
			}
			_, err := tx.NewImport("new", DefaultShares()).Add(make(schemas.Row, 129),
				Meta{Part: Train})
			return errors.Join(err, tx.PutValue("value", make([]byte, 1000)))
		})
	}, func(after *DB, done bool) {
		value, err := after.Value("value")
		must(t, err)
		rows, imports := 5000, 1
		if value != nil || done {
			rows, imports = 4501, 2
		}
		wantCount(t, after, Train, rows)
		wantNothing(t, after, imports)
		outcomes[rows]++
		if old, _ := after.keys.open(db.State().key.String()); (old == nil) != (value != nil) {
			t.Errorf("with %d rows, the old key exists: %v", rows, old != nil)
		}
	})
	if outcomes[5000] < 6 || outcomes[4501] < 4 {
		t.Errorf("outcomes by rows: %v", outcomes)
	}
}

// Many small commits create no more blocks than one import, and leave no garbage, even while a
// snapshot stays open.
func TestSmallAppendsDoNotPileUp(t *testing.T) {
	db := toyDB(t, t.TempDir(), 0)
	var old *Snapshot
	for i := range 50 {
		must(t, commitEdit(t, db, func(tx *Tx) error { return appendRows(tx, "http", 100*i, 100) }))
		if i == 2 {
			old = db.Snapshot()
		}
	}
	if blocks, blobs := len(db.State().Blocks), countKeys(t, db, bucketBlobs); blocks != 5 ||
		blobs > blocks+2 {
		t.Errorf("5,000 rows are in %d blocks and %d blobs, want 5 and at most 7", blocks, blobs)
	}
	if n := countAll(t, old); n != 300 {
		t.Errorf("the snapshot has %d rows, want 300", n)
	}
}

// The rows and the key of an import that was killed are removed at the next start.
func TestKilledImportLeavesNothing(t *testing.T) {
	db := toyDB(t, t.TempDir(), 3)
	tx := db.Begin()
	must(t, addCSV(tx.NewImport("big.csv", DefaultShares()), Train, nodetest.CSV(2*MaxBlockRows)))
	must(t, tx.flush(nil))
	wantCount(t, db, Train, 3) // the staged rows are not visible
	db = reopen(t, db)         // without commit or abort
	wantNothing(t, db, 1)
	wantCount(t, db, Train, 3)
	importCSV(t, db, Train, nodetest.CSV(2))
	wantCount(t, db, Train, 5)
}

func countAll(t *testing.T, sn *Snapshot) int {
	n, err := countRows(sn)
	must(t, err)
	return n[Train] + n[Validation] + n[Held]
}

// Destroying or hiding rows invalidates open snapshots, and notifies readers that have copied rows
// from them. Hiding does not rewrite any rows.
func TestSnapshotEndsWithErasure(t *testing.T) {
	db := toyDB(t, t.TempDir(), 10)
	mark := func(hidden uint8) error {
		return commitEdit(t, db, func(tx *Tx) error {
			return editBlocks(tx, func(b *Rows) { b.Meta[3].Hidden = hidden }, tx.Hide)
		})
	}
	ends := func(how func() error) {
		t.Helper()
		sn, closed, reported := db.Snapshot(), db.Snapshot(), make(chan struct{})
		defer sn.Close()
		closed.AfterErase(func() { close(reported) })
		closed.Close()
		must(t, how())
		if err := sn.Read(0, &Batch{}); !errors.Is(err, ErrErased) || closed.Err() != ErrErased {
			t.Fatalf("%v, and %v after Close", err, closed.Err())
		}
		<-reported
	}
	body := db.State().Blocks[0].body
	ends(func() error { return mark(1) })
	wantCount(t, db, Train, 9)
	if db.State().Blocks[0].body != body || db.State().Imports[0].Rows != 9 {
		t.Errorf("hiding has rewritten the block, or the list is %+v", db.State().Imports)
	}
	must(t, mark(0))
	wantCount(t, db, Train, 10)
	ends(func() error { return destroyImport(db, db.State().Imports[0].ID) })
}

// Each feedback row has its own time. When rows are removed, whether few or many, only their
// predictions stop counting as having feedback.
func TestFeedbackIndexFollowsItsRows(t *testing.T) {
	db := toyDB(t, t.TempDir(), 0)
	answer := func(at int64, from, to int) (added int) {
		var ids []string
		for i := from; i < to; i++ {
			ids = append(ids, fmt.Sprint(i))
		}
		added, err := addFeedback(t, db, schemas.Row{1, 1, 0, 1, 1}, at, ids...)
		must(t, err)
		return added
	}
	answer(1, 0, 3)
	answer(2, 3, 3+2*maxDroppedHints)
	all := 3 + 2*maxDroppedHints + answer(3, 5000, 5005)
	for at, gone := range map[int64]int{1: 3, 2: 2 * maxDroppedHints} {
		must(t, commitEdit(t, db, func(tx *Tx) error {
			return dropRows(tx, func(_ schemas.Row, m *Meta) bool { return m.Arrived == at })
		}))
		if n := countKeys(t, db, bucketFeedback); n != all-gone {
			t.Errorf("%d predictions are listed, want %d", n, all-gone)
		}
		db = reopen(t, db)
		if added := answer(9, 0, 3+2*maxDroppedHints) + answer(9, 5000, 5005); added != gone {
			t.Errorf("%d predictions took an outcome again, want %d", added, gone)
		}
	}
}

// A scan allocates per block, not per row.
func TestScanDoesNotAllocateByRow(t *testing.T) {
	sn := toyDB(t, t.TempDir(), 4*MaxBlockRows).Snapshot()
	defer sn.Close()
	var rows Batch
	if n := testing.AllocsPerRun(5, func() { must(t, sn.Read(2, &rows)) }); n > 40 {
		t.Errorf("%v allocations for a block of %d rows", n, rows.Len())
	}
}
