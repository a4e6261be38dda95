package erasure

import (
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"

	"choir.example/internal/data/schemas"
	"choir.example/internal/platform/osfile"
	"choir.example/internal/platform/shred"
	"choir.example/internal/sealedfile"
	"choir.example/node/internal/acceptance"
	"choir.example/node/store"
	"choir.example/privacy/seal"
)

// wipeFile exists while a wipe is unfinished, and holds the schemas to restore. A wipe destroys all
// rows. It drops the tables, because their indexes and learnt categories also describe the rows.
const wipeFile = "store.wipe"

// derivedFiles are the glob patterns of the files that a node computes from its rows.
var derivedFiles = []string{"personal-*.choir", "alone-*.choir", "release-*.refused", "spool/*",
	"carry/*", "columns", "live", ".new-*"}

// BeginWipe durably records that all rows must be destroyed. Close the node and call FinishWipe.
func BeginWipe(dir string, dataKey *seal.Box, tables *store.Tables) error {
	var declared []*schemas.Schema
	all, _ := tables.All() // a table that cannot be opened is dropped with its schema
	for _, table := range all {
		declared = append(declared, table.DeclaredSchema())
	}
	return sealedfile.In(dir, wipeFile, dataKey.Sub(wipeFile)).WriteJSON(declared)
}

// IsWiping reports whether a wipe has begun and is not finished.
func IsWiping(dir string) bool {
	_, err := os.Stat(filepath.Join(dir, wipeFile))
	return !errors.Is(err, os.ErrNotExist)
}

// FinishWipe carries out a wipe if one has begun. Nothing else may be using the tables.
func FinishWipe(dir string, dataKey *seal.Box, tables *store.Tables, log *slog.Logger) error {
	file := sealedfile.In(dir, wipeFile, dataKey.Sub(wipeFile))
	if !IsWiping(dir) {
		return nil
	}
	var declared []*schemas.Schema
	if err := file.ReadJSON(&declared); err != nil {
		return fmt.Errorf("erase all rows: %w; remove %s and erase again", err, file.Path)
	}
	failed := errors.Join(destroyAll(dir, derivedFiles, shred.File),
		destroyAll(dir, []string{"transfers"}, os.RemoveAll))
	for _, table := range tables.List() {
		_, err := tables.Drop(table.Name)
		failed = errors.Join(failed, err)
	}
	for _, schema := range declared {
		_, err := tables.SetSchema(schema.Name, schema)
		failed = errors.Join(failed, err)
	}
	failed = errors.Join(failed, acceptance.ForgetRows(dir, dataKey.Sub("identity"), log))
	if failed != nil {
		return fmt.Errorf("erase all rows: %w", failed)
	}
	return errors.Join(os.Remove(file.Path), osfile.SyncDir(dir))
}
