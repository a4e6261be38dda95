// Package store keeps a node's private rows encrypted on disk. It imports files, gives rows by part
// and schema, deletes an import so that no copy of the file gives its rows back, and makes and
// restores backups.
//
//	s, err := store.Open(dir, dataKey)
//	err = s.SetSchema(schema)
//	_, err = s.Import(ctx, file, store.Source{Name: "sessions.csv"})
//	rows, err := s.Rows(store.Train)
//
// This package is the public API, and keeps a node's tables and their directories. The work is done
// by layers in internal, each of which imports only those below it:
//
//	ingest, retention, recovery  imports and feedback; erasure and expiry; repair and backups
//	table                        rules that every write keeps, derived data, reading rows
//	engine                       blocks, encryption, transactions, journal, snapshots
package store

import (
	"choir.example/internal/data/schemas"
	"choir.example/node/store/internal/engine"
	"choir.example/node/store/internal/ingest"
	"choir.example/node/store/internal/table"
	"choir.example/privacy/seal"
)

// Store is one table of a node's private data, in encrypted files of mode 0600. Deleting rows
// replaces a key, so that no older copy of its file gives them back. A Store is safe for concurrent
// use. Only one process at a time may open it.
type Store struct {
	table    *table.Table
	importer *ingest.Importer
	tables   *Tables // that it belongs to; nil if it was opened alone
}

// Open opens the store in a node's directory, or makes one, under the node's data key. It refuses a
// damaged file. It converts the store of an earlier version, which cannot open it afterwards.
func Open(dir string, dataKey *seal.Box) (*Store, error) {
	key := dataKey.Sub("store")
	policy := table.NewPolicy(dir, key)
	if err := policy.Load(); err != nil {
		return nil, err
	}
	return open(dir, engine.Config{Key: key}, policy, nil)
}

// open opens the store in a directory. tables may be nil.
func open(dir string, cfg engine.Config, policy *table.Policy, tables *Tables) (*Store, error) {
	db, err := engine.Open(dir, cfg)
	if err != nil {
		return nil, err
	}
	t := table.New(db, policy)
	return &Store{t, ingest.New(t, tables.servedSchemas), tables}, nil
}

// Close saves the journal, unless a change is under way, and releases the files. It leaves a broken
// store open: closing would wait forever for the locks that bbolt still holds.
func (s *Store) Close() error { return s.table.Close() }

// Ready returns an error if the store is broken or the disk is full.
func (s *Store) Ready() error { return s.table.Ready() }

// Schema returns the store's schema, nil before SetSchema. Callers must not change it.
func (s *Store) Schema() *schemas.Schema { return s.table.Schema() }

// Revision counts the changes of rows and schema since the store was opened.
func (s *Store) Revision() uint64 { return s.table.State().Revision }

// Changes returns a channel that receives a value after rows or schema changed. Only one goroutine
// may receive.
func (s *Store) Changes() <-chan struct{} { return s.table.Changes() }

// List returns all imports, oldest first.
func (s *Store) List() []Import { return s.table.List() }

// Delete destroys an import: its rows, its record and their keys. Afterwards the remaining keys
// cannot decrypt its rows in any copy of the store's file. Models that were trained on the rows do
// not change.
func (s *Store) Delete(id string) (Import, error) { return s.table.Delete(id) }
