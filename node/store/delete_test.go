package store

import (
	"bytes"
	"crypto/rand"
	"errors"
	"os"
	"path/filepath"
	"testing"

	"choir.example/internal/testutil/tier"
	"choir.example/node/internal/nodetest"
	"choir.example/privacy/seal"

	"go.etcd.io/bbolt"
)

// The start of an id is enough if it is unique and has at least four characters.
func TestDeleteByStartOfID(t *testing.T) {
	a, b := &ImportRecord{Import: Import{ID: "abcdef01"}}, &ImportRecord{Import: Import{ID: "abcdee02"}}
	s := &State{Imports: []*ImportRecord{a, b}}
	for id, want := range map[string]*ImportRecord{"abcd": nil, "abc": nil, "": nil, "abcdef": a,
		"abcdee02": b, "abcdef011": nil} {
		if got := findImport(s, id); got != want {
			t.Errorf("%q finds %v, want %v", id, got, want)
		}
	}
}

func TestDeleteRemovesOneImport(t *testing.T) {
	s := toyStore(t, t.TempDir(), 5)
	importCSV(t, s, Train, nodetest.CSV(7))
	importCSV(t, s, Validation, nodetest.CSV(2))
	before := s.Revision()
	gone, err := s.Delete(s.List()[0].ID)
	if err != nil || gone.Rows != 5 || gone.File != "good.csv" {
		t.Errorf("%+v, %v", gone, err)
	}
	if s.Revision() == before {
		t.Error("who keeps rows in memory is not told")
	}
	wantCount(t, s, Train, 7)
	wantNothing(t, s, 2)
	s = reopen(t, s)
	wantCount(t, s, Train, 7)
	wantCount(t, s, Validation, 2)
	wantNothing(t, s, 2)
	if _, err := s.Delete(gone.ID); !errors.Is(err, ErrNoImport) {
		t.Errorf("deleted twice: %v", err)
	}
	_, err = s.Delete("feedback")
	nodetest.WantError(t, err, "feedback", "no such import")
	importCSV(t, s, Train, nodetest.CSV(5)) // the file may come again
	wantCount(t, s, Train, 12)
}

// Deleted rows cannot be decrypted from an older copy of the store's file with any remaining key.
func TestDeletedRowsStayErased(t *testing.T) {
	dir := t.TempDir()
	s := toyStore(t, dir, 50)
	importCSV(t, s, Validation, nodetest.CSV(4))
	erased, kept := s.List()[0].ID, s.List()[1].ID
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
	path := filepath.Join(dir, "store.db")
	copied, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	keysBefore, err := os.ReadFile(filepath.Join(dir, "store.keys"))
	if err != nil {
		t.Fatal(err)
	}
	s = openTestStore(t, dir)
	if _, err := s.Delete(erased); err != nil {
		t.Fatal(err)
	}
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
	if got := opened(t, path, remainingBoxes(t, dir)); got[erased] != 0 || got[kept] != 4 {
		t.Errorf("opened from the file: %v, want 4 rows of %s", got, kept)
	}
	nodetest.WriteFile(t, path, copied)
	_, err = openIn(dir)
	nodetest.WantError(t, err, "rows were deleted", "older copy")
	if got := opened(t, path, remainingBoxes(t, dir)); len(got) != 0 {
		t.Errorf("opened from the copy: %v", got)
	}
	// the test can tell: with the key they do open
	nodetest.WriteFile(t, filepath.Join(dir, "store.keys"), keysBefore)
	if got := opened(t, path, remainingBoxes(t, dir)); got[erased] != 50 || got[kept] != 4 {
		t.Errorf("with the key, %v open, want 50 and 4", got)
	}
}

// remainingBoxes returns a box for every key in a directory.
func remainingBoxes(t *testing.T, dir string) []*seal.Box {
	t.Helper()
	box, err := seal.OpenKeys(filepath.Join(dir, "keys"), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	store := box.Sub("store")
	keys, err := openKeyFile(filepath.Join(dir, "store.keys"), store)
	if err != nil {
		t.Fatal(err)
	}
	boxes := []*seal.Box{box, store, keys.box}
	for id := range keys.keys {
		b, err := keys.open(id)
		if err != nil {
			t.Fatal(err)
		}
		boxes = append(boxes, b)
	}
	return boxes
}

// opened counts, for each import, the rows of blocks whose keys one of the boxes can unwrap.
func opened(t *testing.T, path string, boxes []*seal.Box) map[string]int {
	t.Helper()
	db, err := bbolt.Open(path, 0o600, &bbolt.Options{ReadOnly: true})
	must(t, err)
	defer db.Close()
	st := &State{}
	must(t, db.View(func(btx *bbolt.Tx) error {
		return btx.Bucket(bucketDirectory).ForEach(func(slot, sealed []byte) error {
			for _, b := range boxes {
				if plain, err := b.Open(entryPlace(string(slot)), sealed); err == nil {
					return st.load(string(slot), plain)
				}
			}
			return nil
		})
	}))
	n := map[string]int{}
	for _, b := range st.Blocks {
		n[b.ImportID] += b.Len()
	}
	return n
}

// The old file of keys is overwritten in place: a descriptor that was opened before reads zeros.
func TestKeyFileIsOverwritten(t *testing.T) {
	s := toyStore(t, t.TempDir(), 3)
	old, err := os.Open(s.keys.path)
	if err != nil {
		t.Fatal(err)
	}
	defer old.Close()
	if _, err := s.Delete(s.List()[0].ID); err != nil {
		t.Fatal(err)
	}
	b := make([]byte, 4096)
	n, _ := old.Read(b)
	if n == 0 || !bytes.Equal(b[:n], make([]byte, n)) {
		t.Errorf("%d bytes of the old key file are %x", n, b[:n])
	}
}

// If a process is killed between removing rows and destroying their key, the next start destroys
// the key.
func TestInterruptedDeleteIsFinished(t *testing.T) {
	s := toyStore(t, t.TempDir(), 3)
	id := s.List()[0].ID
	name := s.state.Load().key.String()
	key := s.keys.keys[name]
	if _, err := s.Delete(id); err != nil {
		t.Fatal(err)
	}
	s.keys.keys[name] = key
	if err := s.keys.write(s.keys.keys); err != nil { // as it was in between
		t.Fatal(err)
	}
	wantNothing(t, reopen(t, s), 0)
}

func TestKeysOfImportsAreNeeded(t *testing.T) {
	tier.Long.Require(t)
	dir := t.TempDir()
	s := toyStore(t, dir, 3)
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
	path := filepath.Join(dir, "store.keys")
	body, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	for at := range body {
		b := bytes.Clone(body)
		b[at] ^= 4
		nodetest.WriteFile(t, path, b)
		_, err := openIn(dir)
		nodetest.WantError(t, err, "store.keys", "damaged")
	}
	if err := os.Remove(path); err != nil {
		t.Fatal(err)
	}
	_, err = openIn(dir)
	nodetest.WantError(t, err, "the keys of its imports are missing", "store.keys")
	nodetest.WriteFile(t, path, body)
	wantCount(t, openTestStore(t, dir), Train, 3)
}

// If the owner removes only the store's file, as the error advises, the next start makes an empty
// store.
func TestRemovedStoreIsMadeAnew(t *testing.T) {
	s := toyStore(t, t.TempDir(), 3)
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
	moved := s.path + ".away"
	if err := os.Rename(s.path, moved); err != nil {
		t.Fatal(err)
	}
	s = toyStore(t, filepath.Dir(s.path), 4)
	s = reopen(t, s)
	wantCount(t, s, Train, 4)
	if err := errors.Join(s.Close(), os.Rename(moved, s.path)); err != nil {
		t.Fatal(err)
	}
	// it was only put away, and its keys are kept
	wantCount(t, openTestStore(t, filepath.Dir(s.path)), Train, 3)
}

// If a part of the file is unexpectedly empty, that is damage and not a deletion.
func TestMissingContentsAreFound(t *testing.T) {
	for name, change := range map[string]func(btx *bbolt.Tx) error{
		"no imports":     func(btx *bbolt.Tx) error { return empty(btx, bucketDirectory) },
		"no meta":        func(btx *bbolt.Tx) error { return btx.DeleteBucket(bucketMeta) },
		"no rows":        func(btx *bbolt.Tx) error { return btx.DeleteBucket(bucketBlobs) },
		"nothing at all": func(btx *bbolt.Tx) error { return dropAll(btx) },
		"no root":        func(btx *bbolt.Tx) error { return btx.Bucket(bucketMeta).Delete(metaRoot) },
		"no schema":      func(btx *bbolt.Tx) error { return btx.Bucket(bucketMeta).Delete(metaSchema) },
		"imports swapped": func(btx *bbolt.Tx) error {
			return btx.Bucket(bucketDirectory).Put([]byte("iffffffff"), []byte("x"))
		},
	} {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			if err := toyStore(t, dir, 3).Close(); err != nil {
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

func empty(btx *bbolt.Tx, name []byte) error {
	if err := btx.DeleteBucket(name); err != nil {
		return err
	}
	_, err := btx.CreateBucket(name)
	return err
}

func dropAll(btx *bbolt.Tx) error {
	for _, name := range buckets {
		if err := btx.DeleteBucket(name); err != nil {
			return err
		}
	}
	return nil
}
