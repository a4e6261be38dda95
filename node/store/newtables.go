package store

import (
	"encoding/hex"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"choir.example/internal/platform/osfile"
	"choir.example/node/store/internal/engine"
)

// unfinishedFile, with an extension, says that the directories in TablesDir with that extension are
// no tables yet. Removing the file makes them tables, all at once.
const unfinishedFile = ".unfinished"

// newTables are tables that nobody sees yet. Their maker holds the lock of the Tables, and ends
// with abort, also after commit.
type newTables struct {
	t         *Tables
	extension string
	slots     []*slot
}

func (t *Tables) beginTables() (*newTables, error) {
	n := &newTables{t: t, extension: "." + hex.EncodeToString(t.key.NewKey()[:4])}
	dir := filepath.Join(t.dir, TablesDir)
	if used, _ := filepath.Glob(filepath.Join(dir, "*"+n.extension)); len(used) > 0 {
		return t.beginTables()
	}
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, engine.DiskError(err)
	}
	err := os.WriteFile(n.path(unfinishedFile), nil, 0o600)
	return n, engine.DiskError(errors.Join(err, osfile.SyncDir(dir), osfile.SyncDir(t.dir)))
}

func (n *newTables) path(name string) string {
	return filepath.Join(n.t.dir, TablesDir, name+n.extension)
}

// add makes an empty store for a table.
func (n *newTables) add(name string) (*Store, error) {
	dir := n.path(pathName(name))
	if err := os.Mkdir(dir, 0o700); err != nil {
		return nil, engine.DiskError(err)
	}
	s := n.t.openSlot(dir)
	n.slots = append(n.slots, s)
	return s.store, errors.Join(s.err, osfile.SyncDir(filepath.Dir(dir)))
}

// commit puts the tables into use, in place of some without rows.
func (n *newTables) commit(empty ...*slot) error {
	if err := os.Remove(n.path(unfinishedFile)); err != nil {
		return err
	}
	if err := osfile.SyncDir(filepath.Join(n.t.dir, TablesDir)); err != nil {
		return fmt.Errorf("make tables: %w", err)
	}
	n.t.replace(empty, n.slots...)
	n.slots = nil
	for _, s := range empty {
		_ = n.t.destroy(s) // the next start tries again
	}
	return nil
}

// abort removes the tables, unless they were committed. If it fails, the next start does.
func (n *newTables) abort() error {
	for _, s := range n.slots {
		if err := n.t.destroy(s); err != nil {
			return err
		}
	}
	return engine.RemoveIfExists(n.path(unfinishedFile))
}
