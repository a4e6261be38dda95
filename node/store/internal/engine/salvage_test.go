package engine

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"choir.example/internal/data/schemas"
	"choir.example/internal/testutil/tier"
	"choir.example/node/internal/nodetest"
)

// notingReader records the offset of each page that is read.
type notingReader struct {
	io.ReaderAt
	starts []int
}

func (r *notingReader) ReadAt(b []byte, at int64) (int, error) {
	if len(b) > metaBytes && !slices.Contains(r.starts, int(at)) {
		r.starts = append(r.starts, int(at))
	}
	return r.ReaderAt.ReadAt(b, at)
}

// usedPages returns a store's file and the offsets of its pages in use. The offsets are in tree
// order, because bbolt's page numbers are not deterministic.
func usedPages(t *testing.T, dir string) (file []byte, starts []int) {
	file, err := os.ReadFile(filepath.Join(dir, FileName))
	must(t, err)
	r := &notingReader{ReaderAt: bytes.NewReader(file), starts: []int{0, os.Getpagesize()}}
	c, root, free, err := newestMeta(r, uint64(len(file)))
	must(t, errors.Join(err, c.bucket(root), c.freelist(free)))
	return file, r.starts
}

// A flipped bit can make a bbolt element look like another kind of element, and no seal
// authenticates the kind.
func TestSalvageOfAFlippedElement(t *testing.T) {
	db := busyDB(t)
	dir := copyFiles(t, filepath.Dir(db.path))
	file, starts := usedPages(t, dir)
	path, box := filepath.Join(dir, FileName), db.box
	keys, err := openKeyFile(filepath.Join(dir, KeysFileName), box)
	must(t, err)
	for i, start := range starts {
		page := file[start:]
		for at := 0; flags(page) == flagLeaf && at < pageHeader+count(page)*pageElement; at++ {
			for bit := range 8 {
				hard := at%pageElement == 8 && bit == 3 || at%pageElement == 5 && bit == 6 ||
					at%pageElement == 13 && bit == 1 || // a size of 528 bytes becomes that of a bucket's header
					at == 12 && bit < 2 // the page appears to include the free pages after it
				if !hard && !tier.Soak.Enabled() {
					continue
				}
				place := start + at
				overwrite(t, path, place, []byte{file[place] ^ 1<<bit})
				w, err := openDamagedFile(path, box, keys)
				must(t, err)
				if found, _, whole := w.salvage(); !whole || found.layout != journalLayout {
					t.Errorf("page %d of the tree, byte %d, bit %d: whole: %v, layout %q", i, at,
						bit, whole, found.layout)
				}
				must(t, w.f.Close())
				overwrite(t, path, place, file[place:place+1])
			}
		}
	}
}

func TestRebuildNoticesASchemaFromBeforeGrowth(t *testing.T) {
	db, first, grown := openTestDB(t, t.TempDir()), nodetest.Schema(t), nodetest.Schema(t)
	first.Grow, grown.Grow = true, true
	first.Columns[2].Categories = first.Columns[2].Categories[:2]
	setSchema(t, db, grown)
	importCSV(t, db, Train, nodetest.CSV(3))
	tx, err := db.Edit(t.Context())
	must(t, err)
	defer tx.Abort()
	now := tx.outgrowsSchema()
	tx.UseSchema(first)
	if now || !tx.outgrowsSchema() {
		t.Errorf("with the grown schema: %v; with the first: %v", now, tx.outgrowsSchema())
	}
}

// busyDB returns a table with branch pages, large values, feedback and a journal.
func busyDB(t *testing.T) *DB {
	db := toyDB(t, t.TempDir(), 0)
	for i := range 12 {
		importCSV(t, db, Train, nodetest.CSV(10))
		must(t, commitEdit(t, db, func(tx *Tx) error {
			return tx.PutValue(fmt.Sprint("value", i%4), make([]byte, 300))
		}))
	}
	_, err := addFeedback(t, db, schemas.Row{1, 1, 0, 1, 1}, 1, "a", "b")
	must(t, err)
	for range 4 {
		appendSmall(t, db, nodetest.CSV(1))
	}
	return db
}

// Salvage reads a closed table directly from its pages, and reports the entries that its block
// directory has lost.
func TestSalvageReportsLostEntries(t *testing.T) {
	db := busyDB(t)
	st := db.State()
	must(t, errors.Join(db.TestHooks().CorruptEntry(st.Blocks[0]),
		db.TestHooks().CorruptEntry(st.Imports[1])))
	s, err := Salvage(t.Context(), copyFiles(t, filepath.Dir(db.path)), Config{Key: db.box})
	must(t, err)
	if !s.Incomplete || s.JournalDamaged ||
		!slices.Equal(s.Recreated, []string{st.Imports[1].ID}) ||
		len(s.Lost) != 1 || s.Lost[0].Import.ID != st.Imports[0].ID || s.Lost[0].Rows != 10 {
		t.Errorf("%+v", s)
	}
	wantCount(t, s.DB, Train, st.Count(Train)-10)
	must(t, s.Discard())
	if _, err := os.Stat(s.DB.Path()); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("the new file stays: %v", err)
	}
}

func TestRebuildNoticesASchemaFromBeforeRenumbering(t *testing.T) {
	db := openTestDB(t, t.TempDir())
	withItems := func(items ...string) *schemas.Schema {
		s := &schemas.Schema{Name: "s", Unit: "row", Label: "item", Grow: true,
			Columns: []schemas.Column{{Name: "x", Kind: schemas.Boolean},
				{Name: "item", Kind: schemas.ID, Categories: items}}}
		s.Complete()
		return s
	}
	adopt := func(s *schemas.Schema) error {
		tx, err := db.Edit(t.Context())
		must(t, err)
		defer tx.Abort()
		tx.UseSchema(s)
		return tx.AdoptSchema(&Salvaged{})
	}
	renumber := func(tx *Tx) error {
		mark, err := tx.MarkNumbering()
		tx.SetSchema(withItems("a", "c", mark))
		return err
	}
	must(t, commitEdit(t, db, renumber))
	first := db.State().Schema
	must(t, commitEdit(t, db, renumber))
	must(t, adopt(db.State().Schema))
	for _, old := range []*schemas.Schema{withItems("a", "b", "c"), first} {
		if err := adopt(old); !errors.Is(err, errEarlierSchema) {
			t.Errorf("%q: %v", old.LabelColumn().Categories, err)
		}
	}
	setSchema(t, db, withItems("x", "y"))
	must(t, adopt(db.State().Schema))
}

func TestSalvageReadsALongListOfItems(t *testing.T) {
	tier.Scale.Require(t)
	db := openTestDB(t, t.TempDir())
	s := nodetest.Schema(t)
	for i := range s.Columns[2].Categories {
		s.Columns[2].Categories[i] += string(bytes.Repeat([]byte("x"), maxSpan/3+1))
	}
	setSchema(t, db, s)
	dir := copyFiles(t, filepath.Dir(db.path))
	keys, err := openKeyFile(filepath.Join(dir, KeysFileName), db.box)
	must(t, err)
	w, err := openDamagedFile(filepath.Join(dir, FileName), db.box, keys)
	must(t, err)
	defer w.f.Close()
	if _, st, _ := w.salvage(); st == nil || st.Schema == nil {
		t.Error("the schema was not recovered")
	}
}
