package recovery

import (
	"crypto/rand"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"choir.example/node/store/internal/engine"
	"choir.example/privacy/seal"
)

func TestRepairTableDropsADamagedBlock(t *testing.T) {
	s := toyTable(t, t.TempDir(), engine.MaxBlockRows+5)
	flipBlock(t, s, 1)
	want := []Loss{{Import: s.List()[0].ID, File: "good.csv", Rows: 5}}
	for _, dryRun := range []bool{true, false} {
		var r Repair
		must(t, RepairTable(t.Context(), s.Table, &r, dryRun))
		if !slices.Equal(r.Lost, want) || r.Rows != engine.MaxBlockRows ||
			(s.Damage() != "") != dryRun {
			t.Errorf("dry run %v: %+v; damage: %s", dryRun, r, s.Damage())
		}
	}
	wantNothing(t, s, 1)
}

// A rebuild changes nothing until its caller installs the new file, and a dry run leaves no file.
func TestRebuildOfAClosedTable(t *testing.T) {
	dir := t.TempDir()
	s := toyTable(t, dir, engine.MaxBlockRows+5)
	must(t, errors.Join(s.TestHooks().CorruptEntry(s.State().Blocks[1]), s.Close()))
	key, err := seal.OpenKeys(filepath.Join(dir, "keys"), rand.Reader)
	must(t, err)
	for _, dryRun := range []bool{true, false} {
		if _, err := engine.Open(dir, engine.Config{Key: key}); !errors.Is(err, engine.ErrDamaged) {
			t.Fatalf("before the rebuild: %v", err)
		}
		var r Repair
		must(t, Rebuild(t.Context(), dir, engine.Config{Key: key}, s.Policy(), nil, &r, dryRun,
			func(path string) error { return os.Rename(path, s.Path()) }))
		files, _ := filepath.Glob(s.Path() + "*")
		if r.Table != "toy" || len(r.Lost) != 1 || r.Lost[0].Rows != 5 || len(r.Warnings) != 1 ||
			len(files) != 1 {
			t.Errorf("dry run %v: %+v; files: %q", dryRun, r, files)
		}
	}
	rows, err := openFixture(t, dir).Rows(engine.Train)
	if err != nil || len(rows) != engine.MaxBlockRows {
		t.Errorf("%d rows, %v", len(rows), err)
	}
}
