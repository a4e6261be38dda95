package engine

import (
	"bytes"
	"crypto/rand"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"choir.example/internal/data/schemas"
	"choir.example/internal/encoding/canon"
	"choir.example/internal/testutil/tier"
	"choir.example/node/internal/nodetest"
	"choir.example/privacy/seal"

	"go.etcd.io/bbolt"
)

// oldStore is a store of layout 2 that a test has written. Its rows have the bulky schema.
type oldStore struct {
	dir     string
	box     *seal.Box
	records []ImportRecord
}

// oldRow returns row n of an old import.
func oldRow(r *ImportRecord, n int) schemas.Row {
	row := make(schemas.Row, 129)
	for k := range 128 {
		row[k] = 1 / float64(n+k+int(r.Order)<<20)
	}
	return row
}

// makeOld writes an old store with imports of the given sizes. The second import holds feedback for
// the predictions "1", "2" and so on. The imports' ids are not in import order.
func makeOld(t *testing.T, dir string, sizes ...int) *oldStore {
	t.Helper()
	key, err := seal.OpenKeys(filepath.Join(dir, "keys"), rand.Reader)
	must(t, err)
	o, schema := &oldStore{dir: dir, box: key.Sub("store")}, bulkySchema(t)
	for i, n := range sizes {
		r := ImportRecord{Order: uint64(i + 1), Shares: Shares{70, 20, 10}, Import: Import{Rows: n,
			ID: fmt.Sprintf("%08d", 99-i), File: "a.csv", Digest: fmt.Sprint(i),
			Time: time.Unix(1e9+int64(i), 0).UTC()}}
		if i == 1 {
			r.Feedback, r.Shares, r.Digest = true, Shares{Train: 100}, ""
		}
		o.records = append(o.records, r)
	}
	var keys, index canon.Writer
	keys.Uint(keysOfLayout2)
	keys.Uint(uint64(len(sizes)))
	raw(t, dir, func(btx *bbolt.Tx) error {
		for _, name := range append(oldBuckets, bucketMeta) {
			_, err := btx.CreateBucket(name)
			must(t, err)
		}
		for _, r := range slices.Backward(o.records) {
			key := o.box.NewKey()
			keys.String(r.ID)
			keys.Fixed(key)
			index.String(r.ID)
			box, err := o.box.Under(key)
			must(t, err)
			putOld(t, btx, &r, box, schema)
		}
		meta := btx.Bucket(bucketMeta)
		return errors.Join(meta.Put(metaLayout, []byte(oldLayout)),
			meta.Put(oldIndex, o.box.Seal([]byte("meta|index"), index.Buf)),
			meta.Put(metaSchema, o.box.Seal([]byte("meta|schema"), schema.Encode())))
	})
	nodetest.WriteFile(t, filepath.Join(dir, KeysFileName),
		o.box.Sub("import keys").Seal([]byte("keys"), keys.Buf))
	return o
}

func putOld(t *testing.T, btx *bbolt.Tx, r *ImportRecord, box *seal.Box, schema *schemas.Schema) {
	rows, err := btx.Bucket(oldRows).CreateBucket([]byte(r.ID))
	must(t, err)
	rows.FillPercent = 0.95
	for n := 1; n <= r.Rows; n++ {
		plain, err := schema.EncodeRow(oldRow(r, n))
		must(t, errors.Join(err,
			rows.Put(numberKey(uint64(n)), box.Seal(oldRowPlace(r.ID, n), plain))))
		d := FeedbackKeyOf(fmt.Sprint(n))
		if r.Feedback {
			must(t, btx.Bucket(oldAnswers).Put(d[:], numberKey(uint64(n))))
		}
	}
	must(t, btx.Bucket(oldImports).Put([]byte(r.ID), box.Seal(oldRecordPlace(r.ID), r.encode())))
}

// check checks that a store has exactly the old rows, and that nothing else of layout 2 remains.
func (o *oldStore) check(t *testing.T, db *DB) {
	t.Helper()
	sn := db.Snapshot()
	records, n := o.records, 0
	must(t, sn.Scan(func(row schemas.Row, m *Meta) error {
		r := &records[0]
		n++
		want := Meta{Part: r.PartOf(n), Arrived: r.Time.Unix(), FirstSeen: r.Time.Unix()}
		if r.Feedback {
			want.feedbackKey = FeedbackKeyOf(fmt.Sprint(n))
		}
		if *m != want || !slices.Equal(row, oldRow(r, n)) {
			return fmt.Errorf("row %d of import %s is another, with %+v", n, r.ID, *m)
		}
		if n == r.Rows {
			records, n = records[1:], 0
		}
		return nil
	}))
	sn.Close()
	if len(records) > 0 || db.State().Imports[0].ID != o.records[0].ID {
		t.Errorf("%d imports are incomplete: %+v", len(records), db.State().Imports)
	}
	wantNothing(t, db, len(o.records))
	if n := countKeys(t, db, bucketFeedback); n != o.records[1].Rows {
		t.Errorf("%d predictions are answered, want %d", n, o.records[1].Rows)
	}
	if n, err := addFeedback(t, db, oldRow(&o.records[1], 2), 1, "2"); n != 0 || err != nil {
		t.Errorf("answered twice: %v", err)
	}
}

func TestMigrationSurvivesAFaultAtEachWrite(t *testing.T) {
	tier.Long.Require(t)
	o := makeOld(t, t.TempDir(), 1100, 1000, 3)
	writes := atEachWrite(t, o.dir, func(*DB) error { return nil },
		func(db *DB, _ bool) { o.check(t, db) })
	if writes < 10 {
		t.Errorf("only %d writes", writes)
	}
}

// A migration needs a few MiB of free disk space, whatever the store's size. With less it reports
// an error, and resumes when there is space.
func TestMigrationOnANearlyFullDisk(t *testing.T) {
	tier.Disks.Require(t)
	dir := nodetest.SmallDisk(t, 40<<20)
	o := makeOld(t, dir, 20_000, 300)
	filler, err := os.Create(filepath.Join(dir, "filler"))
	must(t, err)
	defer filler.Close()
	size, _ := filler.Write(make([]byte, 40<<20))
	for _, free := range []int{0, 8 << 10, 200 << 10} {
		must(t, filler.Truncate(int64(size-free)))
		if _, err := openIn(dir); !errors.Is(err, ErrDiskFull) {
			t.Fatalf("with %d bytes free: %v", free, err)
		}
	}
	must(t, filler.Truncate(int64(size-3<<20)))
	o.check(t, openTestDB(t, dir))
}

// A migration is logged. Afterwards the old keys are gone, and the new key file has a version that
// older versions of choir reject.
func TestMigrationIsReported(t *testing.T) {
	o := makeOld(t, t.TempDir(), 10, 3)
	before := copyFiles(t, o.dir)
	var log strings.Builder
	now := time.Now()
	db, err := Open(o.dir, Config{Key: o.box, Log: slog.New(slog.NewTextHandler(&log, nil)),
		Now: func() time.Time { now = now.Add(migrationReports); return now }})
	must(t, err)
	o.check(t, db)
	must(t, db.Close())
	nodetest.WantError(t, errors.New(log.String()),
		"older versions of choir will not be able to open it",
		"done=10 rows=13", "store migrated")
	sealed, err := os.ReadFile(db.keys.path)
	must(t, err)
	plain, err := db.keys.box.Open([]byte("keys"), sealed)
	if err != nil || plain[0] == keysOfLayout2 {
		t.Errorf("older programs would read the keys; error %v", err)
	}
	must(t, os.Rename(filepath.Join(before, FileName), db.path))
	_, err = openIn(o.dir)
	nodetest.WantError(t, err, "outdated copy")
}

// A damaged row does not affect other rows, and is reported as before the migration. A store that
// an older version rejected is left unchanged.
func TestMigrationOfADamagedStore(t *testing.T) {
	o := makeOld(t, t.TempDir(), 9, 3)
	rows := func(btx *bbolt.Tx) *bbolt.Bucket {
		return btx.Bucket(oldRows).Bucket([]byte("00000099"))
	}
	raw(t, o.dir, func(btx *bbolt.Tx) error { return rows(btx).Delete(numberKey(4)) })
	before := nodetest.ReadFiles(t, o.dir)
	_, err := openIn(o.dir)
	nodetest.WantError(t, err, "row 4 of import 00000099 is missing", RepairHint)
	for path, body := range nodetest.ReadFiles(t, o.dir) {
		if !bytes.Equal(body, before[path]) {
			t.Errorf("%s has changed", path)
		}
	}
	raw(t, o.dir, func(btx *bbolt.Tx) error { return rows(btx).Put(numberKey(4), []byte("x")) })
	db := openTestDB(t, o.dir)
	for _, b := range db.State().Blocks {
		must(t, db.VerifyBlock(b.Place, &Rows{}))
	}
	if got := db.Damage(); !strings.Contains(got, "row 4 of import 00000099 is damaged") ||
		db.State().Imports[0].Rows != 9 {
		t.Errorf("%q; %+v", got, db.State().Imports)
	}
	err = destroyImport(db, "00000099")
	must(t, err)
	wantCount(t, db, Train, 3)
}

func TestNewerLayoutIsLeftAlone(t *testing.T) {
	dir := t.TempDir()
	must(t, toyDB(t, dir, 1).Close())
	raw(t, dir, func(btx *bbolt.Tx) error {
		return btx.Bucket(bucketMeta).Put(metaLayout, []byte("4"))
	})
	_, err := openIn(dir)
	nodetest.WantError(t, err, `the format version is "4"`, newerVersionHint)
}

func TestOldLayoutIsRefused(t *testing.T) {
	dir := t.TempDir()
	if _, err := seal.OpenKeys(filepath.Join(dir, "keys"), rand.Reader); err != nil {
		// The key is created first, because a real store is never older than its key.
		t.Fatal(err)
	}
	db, err := bbolt.Open(filepath.Join(dir, "store.db"), 0o600, nil)
	if err != nil {
		t.Fatal(err)
	}
	err = db.Update(func(btx *bbolt.Tx) error {
		for _, name := range []string{"meta", "train", "validation", "held"} {
			if _, err := btx.CreateBucket([]byte(name)); err != nil {
				return err
			}
		}
		return nil
	})
	if err := errors.Join(err, db.Close()); err != nil {
		t.Fatal(err)
	}
	_, err = openIn(dir)
	nodetest.WantError(t, err, "store.db", "an incompatible version of choir",
		"remove it and import the data again")
}
