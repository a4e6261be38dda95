package store_test

import (
	"bytes"
	"io"
	"os"
	"path/filepath"
	"testing"

	"choir.example/node/internal/nodetest"
	"choir.example/node/internal/storetest"
	"choir.example/node/store"
	"choir.example/privacy/seal"
)

// backup is the file of a shop's backup.
type backup struct {
	file   []byte
	lock   seal.Lock
	unlock seal.Unlock
}

func (s *shop) backup(table string) (b backup) {
	s.t.Helper()
	var file bytes.Buffer
	b.lock, b.unlock = nodetest.LockPair(s.t)
	s.ok(s.Backup(s.t.Context(), table, &file, b.lock))
	b.file = file.Bytes()
	return b
}

func (s *shop) restore(table string, b backup) error {
	_, err := s.Restore(s.t.Context(), table, bytes.NewReader(b.file), b.unlock)
	return err
}

// edited returns a copy of a backup with its plaintext modified by edit.
func (s *shop) edited(b backup, edit func(plain []byte) []byte) backup {
	r, err := seal.OpenStream(bytes.NewReader(b.file), b.unlock)
	s.ok(err)
	plain, err := io.ReadAll(r)
	s.ok(err)
	var file bytes.Buffer
	w, err := seal.SealStream(&file, b.lock)
	s.ok(err)
	_, err = w.Write(edit(plain))
	s.ok(err)
	s.ok(w.Close())
	b.file = file.Bytes()
	return b
}

func TestABackupHoldsAllTables(t *testing.T) {
	from := newShop(t, "a", "b", "c")
	all := from.backup("")
	s := newShop(t)
	s.add("b", 0)
	s.add("own", 9)
	s.ok(s.restore("", all))
	s.want("a 1, b 2, c 3, own 9")
	s.restart(nil)
	s.want("a 1, b 2, c 3, own 9")

	_, err := s.Drop("a")
	s.ok(err)
	wantIs(t, s.restore("", all), store.ErrHoldsRows, "table b", "nothing was restored")
	wantIs(t, s.restore("own", all), store.ErrNoTable, "a, b, c")
	s.want("b 2, c 3, own 9")
	s.ok(s.restore("a", all))
	s.want("a 1, b 2, c 3, own 9")

	s = newShop(t)
	s.ok(s.restore("b", all))
	s.ok(s.restore("", from.backup("c")))
	s.want("b 2, c 3")
}

// A version that supports only one table can read the backup of a node with one table.
func TestABackupOfOneTableIsThatOfItsStore(t *testing.T) {
	b := newShop(t, "a").backup("")
	imports, err := storetest.Open(t, t.TempDir()).Restore(t.Context(), bytes.NewReader(b.file),
		b.unlock, 0, nil)
	if err != nil || len(imports) != 1 {
		t.Errorf("%v, %v", imports, err)
	}
}

func TestADamagedBackupRestoresNoTable(t *testing.T) {
	all := newShop(t, "a", "b").backup("")
	s := newShop(t)
	s.add("a", 0)
	replace := func(old, by string) func([]byte) []byte {
		return func(b []byte) []byte { return bytes.Replace(b, []byte(old), []byte(by), 1) }
	}
	for _, c := range []struct {
		edit func([]byte) []byte
		want string
	}{
		{func(b []byte) []byte { return b[:len(b)-2] }, "table b: the backup is damaged"},
		{func(b []byte) []byte { return append(b, 0) }, "table b: the backup is damaged"},
		{func(b []byte) []byte { return b[:17] }, "the backup is damaged"},
		{replace("T\x01b", "T\x01a"), "the backup is damaged"},
		{replace("T\x01b", "T\x01x"), "table x: the backup is damaged"},
		{replace("latest", "future"), "newer version of choir"},
	} {
		for _, table := range []string{"", "a"} {
			if err := s.restore(table, s.edited(all, c.edit)); table == "" || err != nil {
				nodetest.WantError(t, err, c.want)
				s.want("a 0")
			} else if c.want != "table x: the backup is damaged" { // in that case table a is intact
				t.Errorf("one table is restored, want %q", c.want)
			} else {
				_, err := s.Main().Delete(s.Main().List()[0].ID)
				s.ok(err)
			}
		}
	}
	if left, _ := os.ReadDir(filepath.Join(s.dir, store.TablesDir)); len(left) > 0 {
		t.Errorf("left are %v", left)
	}
}

// crashing copies a directory before each read, as if the process died there.
type crashing struct {
	r    io.Reader
	s    *shop
	dirs []string
}

func (c *crashing) Read(b []byte) (int, error) {
	c.dirs = append(c.dirs, c.s.copyTo(c.s.t.TempDir()))
	return c.r.Read(b)
}

func (s *shop) copyTo(dir string) string { return nodetest.CopyFiles(s.t, s.dir, dir) }

func TestAKilledRestoreLeavesAllTablesOrNone(t *testing.T) {
	from := newShop(t, "a")
	from.add("b", 12000)
	all := from.backup("")
	s := newShop(t)
	s.add("a", 0)
	before := s.copyTo(t.TempDir())
	file := &crashing{r: bytes.NewReader(all.file), s: s}
	_, err := s.Restore(t.Context(), "", file, all.unlock)
	s.ok(err)
	staged := 0
	for _, dir := range file.dirs {
		after := &shop{t: t, dir: dir}
		staged = max(staged, len(after.dirs("?")))
		after.Tables = storetest.Tables(t, dir)
		after.want("a 0")
		if len(after.dirs("*")) > 0 {
			t.Errorf("left are %q", after.dirs("*"))
		}
	}
	if staged != 2 {
		t.Errorf("no crash came after the first table: %d", staged)
	}
	// Simulate a kill before the empty table was removed.
	s.Tables = storetest.Tables(t, s.copyTo(before))
	s.want("a 1, b 12000")
}

func TestABackupLeavesOutNoDamagedTable(t *testing.T) {
	s := newShop(t, "a", "b")
	all := s.backup("")
	s.restart(func() { s.ok(os.Truncate(filepath.Join(s.dirs("b")[0], store.FileName), 0)) })
	nodetest.WantError(t, s.Backup(t.Context(), "", io.Discard, all.lock), "individually", "table b")
	s.backup("a")
	nodetest.WantError(t, s.restore("b", all), "drop the damaged table b first")
	_, err := s.Drop("b")
	s.ok(err)
	s.ok(s.restore("b", all))
	s.want("a 1, b 2")
}
