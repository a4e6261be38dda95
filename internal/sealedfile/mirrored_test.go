package sealedfile

import (
	"crypto/rand"
	"errors"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"choir.example/privacy/seal"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// written returns a file that holds "one".
func written(t *testing.T) Mirrored {
	dir := t.TempDir()
	box, err := seal.OpenKeys(filepath.Join(dir, "keys"), rand.Reader)
	must(t, err)
	f := MirroredIn(dir, "ledger", box)
	must(t, f.Write([]byte("one")))
	return f
}

func wantContents(t *testing.T, f Mirrored, want string) {
	t.Helper()
	if got, _, err := f.Read(); string(got) != want || err != nil {
		t.Fatalf("got %q, %v; want %q", got, err, want)
	}
}

func TestEitherCopyRepairsTheOther(t *testing.T) {
	f := written(t)
	for _, path := range []string{f.Path(), f.sparePath(), f.Path()} {
		must(t, os.Truncate(path, 5))
		wantContents(t, f, "one")
	}
	must(t, os.Remove(f.Path()))
	wantContents(t, f, "one")
	if notes := Repairs(f.Dir); len(notes) != 2 || notes[0].File != "ledger" ||
		notes[0].How != "restored from its spare" || notes[1].File != "spare/ledger" {
		t.Errorf("notes %v", notes)
	}
}

func TestNotesLastAMonth(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dir := t.TempDir()
		RecordRepair(dir, "old", "made again")
		time.Sleep(29 * 24 * time.Hour)
		RecordRepair(dir, "new", "made again")
		time.Sleep(2 * 24 * time.Hour)
		if notes := Repairs(dir); len(notes) != 1 || notes[0].File != "new" {
			t.Errorf("notes %v", notes)
		}
	})
}

func TestFileStaysLostUntilItIsRemoved(t *testing.T) {
	f := written(t)
	must(t, errors.Join(os.Remove(f.Path()), os.Truncate(f.sparePath(), 0)))
	for range 2 {
		if _, found, err := f.Read(); found || !errors.Is(err, ErrLost) {
			t.Fatalf("found %v, %v", found, err)
		}
	}
	must(t, f.Remove())
	wantContents(t, f, "")
}

// After a crash or a write by an older version, the spare copy is older than the main file.
func TestSpareFollowsTheFile(t *testing.T) {
	f := written(t)
	must(t, In(f.Dir, f.Name, f.Box).Write([]byte("two")))
	wantContents(t, f, "two")
	must(t, os.Remove(f.Path()))
	wantContents(t, f, "two")
}

func TestOverwriteWorksInPlaceOnlyBesideAnIntactCopy(t *testing.T) {
	f := written(t)
	overwrite := func(contents string, wantInPlace bool) {
		t.Helper()
		// The link keeps the old file, so that a new one cannot get its inode.
		old := filepath.Join(f.Dir, contents)
		must(t, os.Link(f.Path(), old))
		must(t, f.Overwrite([]byte(contents)))
		before, _ := os.Stat(old)
		after, _ := os.Stat(f.Path())
		if os.SameFile(before, after) != wantInPlace {
			t.Errorf("%s: want in place: %t", contents, wantInPlace)
		}
		if got := f.readCopy(f.sparePath()).plain; string(got) != contents {
			t.Errorf("the spare holds %q, want %q", got, contents)
		}
		wantContents(t, f, contents)
	}
	overwrite("two", true)
	overwrite("three", false)
	must(t, os.Truncate(f.sparePath(), 5))
	overwrite("seven", false)
	must(t, f.RemoveSpare())
	overwrite("eight", false)
}
