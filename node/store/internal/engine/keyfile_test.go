package engine

import (
	"bytes"
	"crypto/rand"
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"choir.example/internal/testutil/tier"
	"choir.example/node/internal/nodetest"
	"choir.example/privacy/seal"

	"go.etcd.io/bbolt"
)

// No file contains texts or numbers of a row. Equal rows are encrypted differently.
func TestValuesAreEncryptedAtRest(t *testing.T) {
	dir := t.TempDir()
	db := openTestDB(t, dir)
	const planted, number = "planted-category-4711", 13579.246801357913
	schema := nodetest.ParseSchema(t,
		`{"name":"secret","unit":"row","label":"y","columns":[{"name":"x","kind":"numeric","min":0,"max":1e6},
		{"name":"y","kind":"boolean"}],"ignore":["note"]}`)
	setSchema(t, db, schema)
	row := fmt.Sprintf("%v,1,%s\n", number, planted)
	importCSV(t, db, Train, "x,y,note\n"+strings.Repeat(row, 50))
	if err := db.Close(); err != nil {
		t.Fatal(err)
	}
	forms := [][]byte{
		[]byte(planted), fmt.Appendf(nil, "%v", number),
		binary.LittleEndian.AppendUint64(nil, math.Float64bits(number)),
		binary.BigEndian.AppendUint64(nil, math.Float64bits(number)),
		[]byte(`"name":"secret"`),
	}
	for path, body := range nodetest.ReadFiles(t, dir) {
		for _, form := range forms {
			if bytes.Contains(body, form) {
				t.Errorf("%s holds %q", path, form)
			}
		}
	}
	db = openTestDB(t, dir)
	importCSV(t, db, Train, "x,y,note\n"+strings.Repeat(row, 50)+"\n")
	a, b := db.State().Blocks[0], db.State().Blocks[1]
	if a.body.key == b.body.key ||
		bytes.Equal(sealedBlock(t, db, a)[24:], sealedBlock(t, db, b)[24:]) {
		t.Error("two blocks of equal rows are sealed alike")
	}
}

// Deleted rows cannot be decrypted from an older copy of the store's file with any remaining key.
func TestDeletedRowsStayErased(t *testing.T) {
	dir := t.TempDir()
	db := toyDB(t, dir, 50)
	importCSV(t, db, Validation, nodetest.CSV(4))
	erased, kept := db.State().Imports[0].ID, db.State().Imports[1].ID
	if err := db.Close(); err != nil {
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
	db = openTestDB(t, dir)
	if err := destroyImport(db, erased); err != nil {
		t.Fatal(err)
	}
	if err := db.Close(); err != nil {
		t.Fatal(err)
	}
	if got := opened(t, path, remainingBoxes(t, dir)); got[erased] != 0 || got[kept] != 4 {
		t.Errorf("opened from the file: %v, want 4 rows of %s", got, kept)
	}
	nodetest.WriteFile(t, path, copied)
	_, err = openIn(dir)
	nodetest.WantError(t, err, "rows that were deleted", "outdated copy")
	if got := opened(t, path, remainingBoxes(t, dir)); len(got) != 0 {
		t.Errorf("opened from the copy: %v", got)
	}
	// As a control, check that the rows can be decrypted with the old key.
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

// opened counts, for each import, the rows in blocks whose keys one of the boxes can unwrap.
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

// The old key file is overwritten in place, so a descriptor that was opened earlier reads zeros.
func TestKeyFileIsOverwritten(t *testing.T) {
	db := toyDB(t, t.TempDir(), 3)
	old, err := os.Open(db.keys.path)
	if err != nil {
		t.Fatal(err)
	}
	defer old.Close()
	if err := destroyImport(db, db.State().Imports[0].ID); err != nil {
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
	db := toyDB(t, t.TempDir(), 3)
	id := db.State().Imports[0].ID
	name := db.State().key.String()
	key := db.keys.keys[name]
	if err := destroyImport(db, id); err != nil {
		t.Fatal(err)
	}
	db.keys.keys[name] = key
	if err := db.keys.write(db.keys.keys); err != nil { // recreate the state between the two steps
		t.Fatal(err)
	}
	wantNothing(t, reopen(t, db), 0)
}

func TestKeysOfImportsAreNeeded(t *testing.T) {
	tier.Long.Require(t)
	dir := t.TempDir()
	db := toyDB(t, dir, 3)
	if err := db.Close(); err != nil {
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
	nodetest.WantError(t, err, "the key file is missing", "store.keys")
	nodetest.WriteFile(t, path, body)
	wantCount(t, openTestDB(t, dir), Train, 3)
}

// If the node owner removes only the store's file, as the error advises, the next start creates an
// empty store.
func TestRemovedStoreIsRecreated(t *testing.T) {
	db := toyDB(t, t.TempDir(), 3)
	if err := db.Close(); err != nil {
		t.Fatal(err)
	}
	moved := db.path + ".away"
	if err := os.Rename(db.path, moved); err != nil {
		t.Fatal(err)
	}
	db = toyDB(t, filepath.Dir(db.path), 4)
	db = reopen(t, db)
	wantCount(t, db, Train, 4)
	if err := errors.Join(db.Close(), os.Rename(moved, db.path)); err != nil {
		t.Fatal(err)
	}
	// The file was only moved away, and its keys were kept, so it still opens.
	wantCount(t, openTestDB(t, filepath.Dir(db.path)), Train, 3)
}
