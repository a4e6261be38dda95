// Package store keeps a node's private rows encrypted on disk. It imports files, returns rows by
// split and schema, and creates and restores backups. It erases rows cryptographically, so that
// they cannot be recovered from any copy of the database file. Use Open for a single table, or
// OpenTables for all tables of a node.
//
//	s, err := store.Open(dir, dataKey)
//	err = s.SetSchema(schema)
//	_, err = s.Import(ctx, file, store.Source{Name: "sessions.csv"})
//	rows, err := s.Rows(store.Train)
//
// This package provides the public API, and manages a node's tables and their directories. The
// implementation is in three layers of internal packages. Each layer imports only the layers below
// it:
//
//	top     ingest     imports and feedback
//	        products   the catalogue
//	        retention  erasure and expiry
//	        recovery   repair and backups
//	middle  table      invariants of every write, derived data, reading rows
//	bottom  engine     blocks, encryption, transactions, journal, snapshots
package store

import (
	"choir.example/internal/data/schemas"
	"choir.example/node/store/internal/engine"
	"choir.example/node/store/internal/ingest"
	"choir.example/node/store/internal/products"
	"choir.example/node/store/internal/table"
	"choir.example/privacy/seal"
)

// Store is one table of a node's private data, kept in encrypted files with mode 0600. Deleting
// rows replaces an encryption key, so the rows cannot be recovered from an older copy of the
// database file. A Store is safe for concurrent use. Only one process at a time may open it.
type Store struct {
	table    *table.Table
	importer *ingest.Importer

	catalogue *Catalogue
	// tables is the collection of tables that this store belongs to. It is nil if the store was
	// opened on its own with Open.
	tables *Tables
}

// Open opens the store in a node's directory, creating it if necessary. The store is encrypted with
// the node's data key. Open rejects a damaged file. It migrates a store written by an older version
// of choir, after which that version can no longer open it.
func Open(dir string, dataKey *seal.Box) (*Store, error) {
	key := dataKey.Sub("store")
	policy := table.NewPolicy(dir, key)
	if err := policy.Load(); err != nil {
		return nil, err
	}
	return open(dir, engine.Config{Key: key}, policy, nil)
}

// open opens the store in dir. The tables argument is the collection that the store belongs to, or
// nil for a standalone store.
func open(dir string, cfg engine.Config, policy *table.Policy, tables *Tables) (*Store, error) {
	db, err := engine.Open(dir, cfg)
	if err != nil {
		return nil, err
	}
	t := table.New(db, policy)
	return &Store{t, ingest.New(t, tables.servedSchemas), products.New(t), tables}, nil
}

// Close moves the changes in the write-ahead journal into the database file, unless a write is in
// progress, and closes the files. After a fatal database error, Close leaves the files open.
// Closing them would deadlock on the locks that bbolt still holds.
func (s *Store) Close() error { return s.table.Close() }

// Ready returns an error if the store has had a fatal database error or the disk is full.
func (s *Store) Ready() error { return s.table.Ready() }

// Schema returns the store's schema, or nil if none has been set. Callers must not modify it.
func (s *Store) Schema() *schemas.Schema { return s.table.Schema() }

// InputSchema is like Schema, but sets Counter on a time column that holds counts. Use it to read
// requests as the table reads rows.
func (s *Store) InputSchema() *schemas.Schema { return s.importer.InputSchema() }

// Revision returns the number of changes to the rows or the schema since the store was opened.
func (s *Store) Revision() uint64 { return s.table.State().Revision }

// Changes returns a channel that is signalled when the rows or the schema change. Only one
// goroutine may receive from it.
func (s *Store) Changes() <-chan struct{} { return s.table.Changes() }

// List returns all imports, oldest first.
func (s *Store) List() []Import { return s.table.List() }

// Delete destroys an import: its record, and the rows that no other import contained. Afterwards,
// the remaining keys cannot decrypt those rows in any copy of the store's file. Models that were
// trained on the rows do not change.
func (s *Store) Delete(id string) (Import, error) { return s.table.Delete(id) }
