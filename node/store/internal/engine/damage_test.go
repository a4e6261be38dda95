package engine

import (
	"bytes"
	"encoding/binary"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"choir.example/node/internal/nodetest"

	"go.etcd.io/bbolt"
)

// An unexpectedly empty part of the file is treated as damage, not as a deletion.
func TestMissingContentsAreFound(t *testing.T) {
	for name, change := range map[string]func(btx *bbolt.Tx) error{
		"no imports":     func(btx *bbolt.Tx) error { return empty(btx, bucketDirectory) },
		"no meta":        func(btx *bbolt.Tx) error { return btx.DeleteBucket(bucketMeta) },
		"no rows":        func(btx *bbolt.Tx) error { return btx.DeleteBucket(bucketBlobs) },
		"nothing at all": func(btx *bbolt.Tx) error { return dropAll(btx) },
		"no root": func(btx *bbolt.Tx) error {
			return btx.Bucket(bucketMeta).Delete(metaRoot)
		},
		"no schema": func(btx *bbolt.Tx) error { return btx.Bucket(bucketMeta).Delete(metaSchema) },
		"imports swapped": func(btx *bbolt.Tx) error {
			return btx.Bucket(bucketDirectory).Put([]byte("iffffffff"), []byte("x"))
		},
	} {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			if err := toyDB(t, dir, 3).Close(); err != nil {
				t.Fatal(err)
			}
			raw(t, dir, change)
			_, err := openIn(dir)
			nodetest.WantError(t, err, "damaged", RepairHint)
			keys, err := openKeyFile(filepath.Join(dir, "store.keys"), remainingBoxes(t, dir)[1])
			if err != nil || len(keys.keys) != 2 {
				t.Errorf("%d keys are left, %v", len(keys.keys), err)
			}
		})
	}
}

func dropAll(btx *bbolt.Tx) error {
	for _, name := range buckets {
		if err := btx.DeleteBucket(name); err != nil {
			return err
		}
	}
	return nil
}

// blobOf returns the bucket with the rows of a block.
func blobOf(btx *bbolt.Tx, b *Block) *bbolt.Bucket {
	return btx.Bucket(bucketBlobs).Bucket(numberKey(b.body.id))
}

func sealedBlock(t *testing.T, db *DB, b *Block) (sealed []byte) {
	t.Helper()
	must(t, db.view(func(btx *bbolt.Tx) error {
		sealed = bytes.Clone(blobOf(btx, b).Get(blobKey))
		return nil
	}))
	return sealed
}

// Blocks and entries are bound to their positions, so moving, swapping, dropping or changing them
// is detected.
func TestMovedRowsAreFoundOut(t *testing.T) {
	dir := t.TempDir()
	db := toyDB(t, dir, 2*MaxBlockRows+1)
	importCSV(t, db, Validation, nodetest.CSV(1))
	blocks, record := db.State().Blocks, []byte(db.State().Imports[0].slot())
	first, other := sealedBlock(t, db, blocks[0]), sealedBlock(t, db, blocks[3])
	flipped, slot := sealedBlock(t, db, blocks[1]), []byte(blocks[1].slot())
	flipped[len(flipped)-1] ^= 1
	must(t, db.Close())
	whole, err := os.ReadFile(db.path)
	must(t, err)
	put := func(i int, sealed []byte) func(*bbolt.Tx) error {
		return func(btx *bbolt.Tx) error { return blobOf(btx, blocks[i]).Put(blobKey, sealed) }
	}
	second := []string{"rows 1025 to 2048 of import", "failed its integrity check"}
	for name, c := range map[string]struct {
		change func(btx *bbolt.Tx) error
		says   []string
	}{
		"moved to another key": {put(1, first), second},
		"moved to another import": {put(2, other),
			[]string{"row 2049 of import", "failed its integrity check"}},
		"one bit flipped": {put(1, flipped), second},
		"cut":             {put(1, []byte("x")), second},
		"dropped in the midst": {func(btx *bbolt.Tx) error {
			return deleteBlobs(btx, []uint64{blocks[1].body.id})
		}, []string{"block", "is missing", RepairHint}},
		"dropped at the end": {func(btx *bbolt.Tx) error {
			return deleteBlobs(btx, []uint64{blocks[3].body.id})
		}, []string{"block", "is missing", RepairHint}},
		"dropped from the directory": {func(btx *bbolt.Tx) error {
			return btx.Bucket(bucketDirectory).Delete(slot)
		}, []string{"missing or unexpected imports or rows", RepairHint}},
		"added": {func(btx *bbolt.Tx) error {
			all := btx.Bucket(bucketDirectory)
			return all.Put([]byte(numberedSlot(slotBlock, 99)), bytes.Clone(all.Get(slot)))
		}, []string{"index entry", "failed its integrity check"}},
		"a key of another length": {func(btx *bbolt.Tx) error {
			return btx.Bucket(bucketBlobs).Put([]byte("x"), []byte("x"))
		}, []string{"malformed name"}},
		"all rows gone": {func(btx *bbolt.Tx) error { return empty(btx, bucketBlobs) },
			[]string{"block", "is missing"}},
		"another record": {func(btx *bbolt.Tx) error {
			return btx.Bucket(bucketDirectory).Put(record, first)
		}, []string{"index entry", "failed its integrity check"}},
		"another schema": {func(btx *bbolt.Tx) error {
			return btx.Bucket(bucketMeta).Put(metaSchema, first)
		}, []string{"schema", "failed its integrity check"}},
	} {
		t.Run(name, func(t *testing.T) {
			nodetest.WriteFile(t, db.path, whole)
			raw(t, dir, c.change)
			db, err := openIn(dir)
			if err == nil {
				_, err = readAll(db)
				_ = db.Close()
			} else {
				nodetest.WantError(t, err, filepath.Join(dir, "store.db"))
			}
			nodetest.WantError(t, err, c.says...)
		})
	}
}

// The error about a row that does not fit the schema includes the row's number but no values,
// because errors are logged.
func TestErrorsOfRowsHoldNoValue(t *testing.T) {
	db := toyDB(t, t.TempDir(), 1)
	b := db.State().Blocks[0]
	rows := Batch{Meta: []Meta{{Part: Train}}, values: []float64{77.125, -4, 0, 0, 1, 1}, width: 6}
	box, err := db.box.Under(b.body.key[:])
	must(t, err)
	must(t, db.update(func(btx *bbolt.Tx) error {
		return blobOf(btx, b).Put(blobKey, box.Seal(blobPlace(b.body.id), rows.encode(&Shape{})))
	}))
	_, err = readAll(db)
	nodetest.WantError(t, err,
		"row 1 of import "+b.ImportID+": the stored rows do not match the schema")
	if strings.Contains(err.Error(), " -4") || strings.Contains(err.Error(), "income") {
		t.Errorf("the error tells of the row: %v", err)
	}
}

// A store that is truncated anywhere is rejected with a hint, and the file is not modified.
func TestCutStoreIsRefused(t *testing.T) {
	dir := t.TempDir()
	if err := toyDB(t, dir, 500).Close(); err != nil {
		t.Fatal(err)
	}
	path := filepath.Join(dir, "store.db")
	whole, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	c, _, _, err := newestMeta(bytes.NewReader(whole), uint64(len(whole)))
	if err != nil {
		t.Fatal(err)
	}
	used := len(c.seen) * int(c.size) // the rest of the file is preallocated space
	for _, n := range []int{0, 1, 64, 4095, 4096, 5000, 8192, 12288, used / 2, used - 4096,
		used - 1} {
		nodetest.WriteFile(t, path, whole[:n])
		_, err := openIn(dir)
		nodetest.WantError(t, err, path, "the file is damaged", RepairHint)
		if info, err := os.Stat(path); err != nil || info.Size() != int64(n) {
			t.Errorf("the file was changed: %v, %v", info.Size(), err)
		}
	}
	nodetest.WriteFile(t, path, whole)
	wantCount(t, openTestDB(t, dir), Train, 500)
}

// A branch page that refers to itself would make bbolt loop forever.
func TestLoopOfPagesIsFound(t *testing.T) {
	dir := t.TempDir()
	if err := manyBlocks(t, dir).Close(); err != nil {
		t.Fatal(err)
	}
	path := filepath.Join(dir, "store.db")
	b, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	found := false
	for at := 2 * 4096; at < len(b); at += 4096 {
		if flags(b[at:]) == flagBranch {
			found = true
			binary.NativeEndian.PutUint64(b[at+pageHeader+8:], binary.NativeEndian.Uint64(b[at:]))
		}
	}
	if !found {
		t.Fatal("the store has no branch page")
	}
	nodetest.WriteFile(t, path, b)
	_, err = openIn(dir)
	nodetest.WantError(t, err, "is used twice", RepairHint)
}

// manyBlocks returns a store whose block directory spans several pages.
func manyBlocks(t *testing.T, dir string) *DB { return toyDB(t, dir, 40*MaxBlockRows) }
