package store

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"choir.example/internal/platform/lockdir"
	"choir.example/internal/platform/osfile"
	"choir.example/internal/sealedfile"
	"choir.example/node/store/internal/engine"
	"choir.example/node/store/internal/table"
	"choir.example/privacy/seal"
)

// The files of a node's first table are directly in the node's directory. Every other table has its
// own directory, tables/NAME.RANDOM. A path is never reused while the tables are open. A late call
// on a dropped table therefore cannot affect the files of a new table.
const (
	// TablesDir is the subdirectory of the node's directory that holds every table except the
	// first.
	TablesDir = "tables"
	// latestFile is an encrypted file in TablesDir. It contains the name of the default table,
	// which is used when a command names no table; see Tables.Find.
	latestFile = "latest"
	// droppedFile is the name that a table's database file is renamed to when the table is dropped.
	droppedFile = FileName + ".dropped"
)

// OpenTables opens the tables in a node's directory with the node's data key, and completes
// interrupted operations. It succeeds if at least one table can be opened or is recognised as
// damaged. Tables.List reports the tables that could not be opened.
func OpenTables(dir string, dataKey *seal.Box) (*Tables, error) {
	return OpenTablesLogged(dir, dataKey, nil)
}

// OpenTablesLogged is like OpenTables but logs progress while it migrates a store written by an
// older version of choir. log may be nil.
func OpenTablesLogged(dir string, dataKey *seal.Box, log *slog.Logger) (*Tables, error) {
	unlock, err := lockDir(dir)
	if err != nil {
		return nil, engine.OpenError(filepath.Join(dir, FileName), err)
	}
	t := &Tables{dir: dir, key: dataKey, log: log, unlock: unlock, changed: make(chan struct{}, 1)}
	t.slots.Store(new([]*slot))
	t.latest.Store(new(string))
	t.policy = table.NewPolicy(dir, dataKey.Sub("store"))
	if err = t.policy.Load(); err == nil {
		err = t.openAll()
	}
	if err != nil {
		return nil, errors.Join(err, t.Close())
	}
	t.node().RecoverClock()
	// Finish any erasure that was interrupted. A failure does not prevent the tables from opening,
	// and Tables.Erasing still reports the unfinished erasure.
	_ = t.FinishErasures(context.Background())
	_ = t.sweepLinked(context.Background())
	return t, nil
}

// lockDir locks a directory against other processes, even while no store in it is open. If another
// process holds the lock, lockDir retries for about a second. On systems that cannot lock a
// directory, only the stores' own file locks apply.
func lockDir(dir string) (unlock func() error, err error) {
	for range 20 {
		release, err := lockdir.LockDir(dir)
		if err == nil {
			return func() error { release(); return nil }, nil
		} else if !errors.Is(err, lockdir.ErrLocked) {
			return nil, err
		}
		time.Sleep(50 * time.Millisecond)
	}
	return nil, engine.ErrLocked
}

func (t *Tables) openAll() error {
	entries, err := os.ReadDir(filepath.Join(t.dir, TablesDir))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("open tables: %w", err)
	}
	if err := finishDrop(t.dir); err != nil {
		return err
	}
	noteMissingFirst(t.dir)
	first := t.openSlot(t.dir)
	t.first.Store(first.store)
	t.replace(nil, first)
	if errors.Is(first.err, engine.ErrLocked) {
		return first.err
	}
	for _, e := range entries {
		if e.IsDir() || e.Type() == fs.ModeSymlink {
			if err := t.openOther(filepath.Join(t.dir, TablesDir, e.Name())); err != nil {
				return err
			}
		}
	}
	// An interrupted creation of tables leaves a marker file behind. The loop above has destroyed
	// the incomplete tables, so the marker files can now be removed.
	for _, e := range entries {
		if strings.HasPrefix(e.Name(), unfinishedFile) {
			_ = os.Remove(filepath.Join(t.dir, TablesDir, e.Name()))
		}
	}
	usable := func(s *slot) bool { return s.store != nil || errors.Is(s.err, engine.ErrDamaged) }
	if !slices.ContainsFunc(*t.slots.Load(), usable) {
		return first.err
	}
	t.loadLatest()
	return nil
}

// openOther opens a table in a subdirectory of TablesDir. If the directory is left over from an
// interrupted operation, it removes the directory instead.
func (t *Tables) openOther(dir string) error {
	has := func(path ...string) bool {
		_, err := os.Lstat(filepath.Join(path...))
		return err == nil
	}
	switch {
	case isDropped(dir), filepath.Ext(dir) != "" &&
		has(filepath.Dir(dir), unfinishedFile+filepath.Ext(dir)):
		return t.destroy(&slot{dir: dir})
	case has(dir, FileName):
		return t.take(t.openSlot(dir))
	// The database file is missing, but its key file exists. Keep the keys in case someone puts the
	// database file back.
	case has(dir, KeysFileName):
		return t.take(&slot{dir: dir,
			err: fmt.Errorf("%s is missing; put it back, or drop the table",
				filepath.Join(dir, FileName))})
	}
	_ = os.Remove(dir) // removes the directory only if it is empty
	return nil
}

// take adds an opened table to the node's tables. An interrupted restore can leave two tables with
// the same name: the restored table, and the empty table that it was meant to replace. In that
// case, the empty table is destroyed.
func (t *Tables) take(s *slot) error {
	twin := t.named(s.name())
	t.replace(nil, s)
	if twin == nil || twin.store == nil || s.store == nil {
		return nil
	}
	for _, one := range []*slot{twin, s} {
		if !one.hasRows() {
			t.replace([]*slot{one})
			return t.destroy(one)
		}
	}
	return fmt.Errorf("open tables: %s and %s both contain table %s; move one of them out of the "+
		"node's directory",
		twin.store.table.Path(), s.store.table.Path(), table.ShortName(s.name()))
}

func (t *Tables) openSlot(dir string) *slot {
	s, err := open(dir, engine.Config{Key: t.key.Sub("store"), Log: t.log, Now: t.policy.Now,
		Changes: t.changed}, t.policy, t)
	return &slot{dir, dir == t.dir, s, err}
}

// pathName converts a table name to a string that is safe in a path. Names of up to 40 ASCII
// letters, digits, hyphens and underscores are unchanged. Other names are sanitised and get a hash
// suffix to keep them distinct.
func pathName(name string) string {
	safe := strings.Map(func(r rune) rune {
		if r == '-' || r >= '0' && r <= '9' || r >= 'a' && r <= 'z' || r >= 'A' && r <= 'Z' {
			return r
		}
		return '_'
	}, name)
	if safe = safe[:min(len(safe), 40)]; safe == name {
		return name
	}
	sum := sha256.Sum256([]byte(name))
	return safe + "-" + hex.EncodeToString(sum[:4])
}

// nameOfDir derives a name from the table's directory. It is used if the schema cannot be read.
func (s *slot) nameOfDir() string {
	if s.first {
		return FileName
	}
	name, _, _ := strings.Cut(filepath.Base(s.dir), ".")
	return cmp.Or(name, filepath.Base(s.dir))
}

// markDropped atomically marks the table in dir as dropped by renaming its database file. It works
// even if the disk is full.
func markDropped(dir string) error {
	dropped := filepath.Join(dir, droppedFile)
	err := osfile.Rename(filepath.Join(dir, FileName), dropped)
	if errors.Is(err, fs.ErrNotExist) {
		err = os.WriteFile(dropped, nil, 0o600)
	}
	return errors.Join(err, osfile.SyncDir(dir))
}

// isDropped reports whether the table in dir is marked as dropped. It returns false if a new table
// has since been created in the same directory.
func isDropped(dir string) bool {
	_, dropped := os.Lstat(filepath.Join(dir, droppedFile))
	_, present := os.Lstat(filepath.Join(dir, FileName))
	return dropped == nil && errors.Is(present, fs.ErrNotExist)
}

// destroy closes a store that is no longer in use, and removes its keys and files.
func (t *Tables) destroy(s *slot) error {
	if s.store != nil {
		// An error from Close does not matter, because the files are about to be removed.
		_ = s.store.Close()
	}
	if err := cmp.Or(markDropped(s.dir), finishDrop(s.dir)); err != nil || s.first {
		return err
	}
	return os.RemoveAll(s.dir)
}

// finishDrop overwrites the keys of a dropped table, and then removes its files.
func finishDrop(dir string) error {
	if isDropped(dir) {
		if err := engine.RemoveSideFiles(dir); err != nil {
			return fmt.Errorf("destroy the keys of a dropped table: %w", err)
		}
	}
	return engine.RemoveIfExists(filepath.Join(dir, droppedFile))
}

func (t *Tables) setLatest(name string) error {
	if err := t.latestFile().Write([]byte(name)); err != nil {
		return engine.DiskError(err)
	}
	t.latest.Store(&name)
	return nil
}

// loadLatest reads the name of the default table from its file. It ignores errors, because the only
// consequence is that commands need an explicit table name.
func (t *Tables) loadLatest() {
	if name, found, _ := t.latestFile().Read(); found {
		t.latest.Store(new(string(name)))
	}
}

func (t *Tables) latestFile() sealedfile.File {
	return sealedfile.In(filepath.Join(t.dir, TablesDir), latestFile, t.key.Sub("tables"))
}

// noteMissingFirst records a notice for the node owner if the node's first table was lost. The
// table counts as lost if dir has a key file but no database file. The caller then creates an empty
// table in its place.
func noteMissingFirst(dir string) {
	_, rows := os.Lstat(filepath.Join(dir, FileName))
	_, keys := os.Lstat(filepath.Join(dir, KeysFileName))
	if errors.Is(rows, fs.ErrNotExist) && keys == nil {
		sealedfile.RecordRepair(dir, FileName,
			"was missing, so its table is gone; restore a backup, or import again")
	}
}
