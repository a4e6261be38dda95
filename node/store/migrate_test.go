package store

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"crypto/rand"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"choir.example/internal/data/schemas"
	"choir.example/internal/encoding/canon"
	"choir.example/internal/testutil/tier"
	"choir.example/node/internal/nodetest"
	"choir.example/privacy/seal"

	"go.etcd.io/bbolt"
)

// unpack extracts the stores, keys and backups of a fixture.
func unpack(t *testing.T, fixture string) (dir string) {
	t.Helper()
	f, err := os.Open(filepath.Join("..", "..", "compat", fixture+".tar.gz"))
	must(t, err)
	defer f.Close()
	unzipped, err := gzip.NewReader(f)
	must(t, err)
	dir = t.TempDir()
	for files := tar.NewReader(unzipped); ; {
		h, err := files.Next()
		if errors.Is(err, io.EOF) {
			return dir
		}
		must(t, err)
		if !slices.Contains([]string{FileName, KeysFileName, "data.key", "unseal.key", "n1.backup"},
			filepath.Base(h.Name)) {
			continue
		}
		body, err := io.ReadAll(files)
		path := filepath.Join(dir, h.Name)
		must(t, errors.Join(err, os.MkdirAll(filepath.Dir(path), 0o700)))
		nodetest.WriteFile(t, path, body)
	}
}

// Stores and backups of released versions give the imports, rows and parts that they gave there.
// The digests are those of contents with the code of layout 2.
func TestReleasedStoresOpenWhole(t *testing.T) {
	for fixture, stores := range map[string]map[string]string{
		"9dce6c9": {"n1": "b927a7095f39cbc5"},
		"eccf927": {"n1": "085bd1f973acfac5"},
		"eccf927-tasks": {"delivery/node": "2466bb10629e3273", "private/node": "525804404b1f0ac6",
			"questions/node": "466d6bed6cd5a4fa", "recommend/node": "abffe3688f2683cf",
			"risk/node": "edf26e1d0f2af17a"},
	} {
		dir := unpack(t, fixture)
		for name, want := range stores {
			opened := []*Store{reopen(t, openTestStore(t, filepath.Join(dir, name)))}
			if b, err := os.ReadFile(filepath.Join(dir, name+".backup")); err == nil && tier.Long.Enabled() {
				opened = append(opened, openTestStore(t, t.TempDir())) // scrypt takes a second
				_, err = opened[1].Restore(t.Context(), bytes.NewReader(b),
					seal.Unlock{Passphrase: "a passphrase for tests"}, 0, nil)
				must(t, err)
			}
			for _, s := range opened {
				if got := fmt.Sprintf("%.8x", sha256.Sum256([]byte(contents(t, s)))); got != want {
					t.Errorf("%s of %s has the contents %s, want %s", s.path, fixture, got, want)
				}
				wantNothing(t, s, len(s.List()))
			}
		}
	}
}

// oldStore is a store of layout 2 that a test has written. Its rows have the bulky schema.
type oldStore struct {
	dir     string
	box     *seal.Box
	records []ImportRecord
}

// oldRow is row n of an old import.
func oldRow(r *ImportRecord, n int) schemas.Row {
	row := make(schemas.Row, 129)
	for k := range 128 {
		row[k] = 1 / float64(n+k+int(r.Order)<<20)
	}
	return row
}

// makeOld writes imports of so many rows. The second is feedback on the predictions "1", "2" and so
// on. Their ids are not in their order.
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
		must(t, errors.Join(err, rows.Put(numberKey(uint64(n)), box.Seal(oldRowPlace(r.ID, n), plain))))
		d := FeedbackKeyOf(fmt.Sprint(n))
		if r.Feedback {
			must(t, btx.Bucket(oldAnswers).Put(d[:], numberKey(uint64(n))))
		}
	}
	must(t, btx.Bucket(oldImports).Put([]byte(r.ID), box.Seal(oldRecordPlace(r.ID), r.encode())))
}

// check checks that a store has exactly the old rows, and nothing else of layout 2.
func (o *oldStore) check(t *testing.T, s *Store) {
	t.Helper()
	sn := s.Snapshot()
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
	if len(records) > 0 || s.List()[0].ID != o.records[0].ID {
		t.Errorf("%d imports are incomplete: %+v", len(records), s.List())
	}
	wantNothing(t, s, len(o.records))
	if n := countKeys(t, s, bucketFeedback); n != o.records[1].Rows {
		t.Errorf("%d predictions are answered, want %d", n, o.records[1].Rows)
	}
	if err := s.AddExample("2", oldRow(&o.records[1], 2), time.Now()); !errors.Is(err, ErrAnswered) {
		t.Errorf("answered twice: %v", err)
	}
}

// copyFiles copies the files of a store, as a crash would leave them, to a new directory.
func copyFiles(t *testing.T, from string) (path string) {
	t.Helper()
	dir := t.TempDir()
	files, err := filepath.Glob(filepath.Join(from, "store.*"))
	must(t, err)
	for _, file := range files {
		body, err := os.ReadFile(file)
		must(t, err)
		nodetest.WriteFile(t, filepath.Join(dir, filepath.Base(file)), body)
	}
	return filepath.Join(dir, FileName)
}

// atEachWrite runs work on copies of a store's files. The first run counts the writes that last,
// and keeps the files that a crash before each would leave. In each further run the disk is full
// from one of the writes on. check gets every outcome, opened anew, and whether work was without
// error.
func atEachWrite(
	t *testing.T, dir string, box *seal.Box, work func(*Store) error, check func(s *Store, done bool),
) (writes int) {
	t.Helper()
	run := func(fault func(path string) error) (path string, err error) {
		path = copyFiles(t, dir)
		s := newStore(path, box, nil)
		s.beforeWrite = func() error { return fault(path) }
		if err = s.start(); err == nil {
			err = errors.Join(work(s), s.Close())
		}
		return path, err
	}
	again := func(path string, done bool) {
		s, err := openStore(path, box, nil)
		must(t, err)
		check(s, done)
		if files, _ := filepath.Glob(filepath.Join(filepath.Dir(path), "*")); len(files) != 2 {
			t.Errorf("the directory has %q", files)
		}
		must(t, errors.Join(s.Close(), os.RemoveAll(filepath.Dir(path))))
	}
	path, err := run(func(path string) error {
		writes++
		again(copyFiles(t, filepath.Dir(path)), false)
		return nil
	})
	must(t, err)
	again(path, true)
	for works := range writes {
		path, err := run(func(string) error {
			works--
			return onlyIf(works < 0, syscall.ENOSPC)
		})
		if err != nil && !errors.Is(err, ErrDiskFull) {
			t.Errorf("on a full disk: %v", err)
		}
		again(path, err == nil)
	}
	return writes
}

func TestMigrationSurvivesAFaultAtEachWrite(t *testing.T) {
	tier.Long.Require(t)
	o := makeOld(t, t.TempDir(), 1100, 1000, 3)
	writes := atEachWrite(t, o.dir, o.box, func(*Store) error { return nil },
		func(s *Store, _ bool) { o.check(t, s) })
	if writes < 10 {
		t.Errorf("only %d writes", writes)
	}
}

// A conversion needs a few MiB of free disk, whatever the store's size. With less it says so, and
// goes on when there is room.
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
	o.check(t, openTestStore(t, dir))
}

// The log tells of a conversion. Afterwards the old keys are gone, and the new file of keys has a
// version that older programs refuse.
func TestMigrationIsTold(t *testing.T) {
	o := makeOld(t, t.TempDir(), 10, 3)
	before := copyFiles(t, o.dir)
	var log strings.Builder
	s := newStore(filepath.Join(o.dir, FileName), o.box, slog.New(slog.NewTextHandler(&log, nil)))
	now := time.Now()
	s.now = func() time.Time { now = now.Add(migrationReports); return now }
	must(t, s.start())
	o.check(t, s)
	must(t, s.Close())
	nodetest.WantError(t, errors.New(log.String()), "older versions cannot open it",
		"done=10 rows=13", "store converted")
	sealed, err := os.ReadFile(s.keys.path)
	must(t, err)
	plain, err := s.keys.box.Open([]byte("keys"), sealed)
	if err != nil || plain[0] == keysOfLayout2 {
		t.Errorf("older programs would read the keys; error %v", err)
	}
	must(t, os.Rename(before, s.path))
	_, err = openIn(o.dir)
	nodetest.WantError(t, err, "older copy")
}

// A damaged row costs only itself, and is reported as before. What an older program refused is left
// as it is.
func TestMigrationOfADamagedStore(t *testing.T) {
	o := makeOld(t, t.TempDir(), 9, 3)
	rows := func(btx *bbolt.Tx) *bbolt.Bucket { return btx.Bucket(oldRows).Bucket([]byte("00000099")) }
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
	s := openTestStore(t, o.dir)
	must(t, s.Scrub(t.Context()))
	if got := s.Damage(); !strings.Contains(got, "row 4 of import 00000099 is damaged") ||
		s.List()[0].Rows != 9 {
		t.Errorf("%q; %+v", got, s.List())
	}
	_, err = s.Delete("00000099")
	must(t, err)
	wantCount(t, s, Train, 3)
}

func TestNewerLayoutIsLeftAlone(t *testing.T) {
	dir := t.TempDir()
	must(t, toyStore(t, dir, 1).Close())
	raw(t, dir, func(btx *bbolt.Tx) error {
		return btx.Bucket(bucketMeta).Put(metaLayout, []byte("4"))
	})
	_, err := openIn(dir)
	nodetest.WantError(t, err, `its layout is "4"`, newerVersionHint)
}
