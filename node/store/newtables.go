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

// unfinishedFile is the base name of a marker file that exists in TablesDir while new tables are
// being created. The marker and the new tables' directories have the same random file name
// extension. While the marker exists, directories with that extension are not treated as tables.
// Removing the marker therefore commits all the new tables atomically.
const unfinishedFile = ".unfinished"

// newTables is a set of tables that have been created but not yet committed. The creator must hold
// Tables.mu, and must always call abort, even after commit.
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

// add creates an empty store for the named table.
func (n *newTables) add(name string) (*Store, error) {
	dir := n.path(pathName(name))
	if err := os.Mkdir(dir, 0o700); err != nil {
		return nil, engine.DiskError(err)
	}
	s := n.t.openSlot(dir)
	n.slots = append(n.slots, s)
	return s.store, errors.Join(s.err, osfile.SyncDir(filepath.Dir(dir)))
}

// commit makes the new tables visible. They replace the tables passed as arguments, which must have
// no rows.
func (n *newTables) commit(empty ...*slot) error {
	if err := os.Remove(n.path(unfinishedFile)); err != nil {
		return err
	}
	if err := osfile.SyncDir(filepath.Join(n.t.dir, TablesDir)); err != nil {
		return fmt.Errorf("create tables: %w", err)
	}
	n.t.replace(empty, n.slots...)
	n.slots = nil
	for _, s := range empty {
		// Delete the replaced empty table. If this fails, the node tries again when it next starts.
		_ = n.t.destroy(s)
	}
	return nil
}

// abort removes the new tables, unless they were committed. If it fails, the node removes them when
// it next starts.
func (n *newTables) abort() error {
	for _, s := range n.slots {
		if err := n.t.destroy(s); err != nil {
			return err
		}
	}
	return engine.RemoveIfExists(n.path(unfinishedFile))
}
