// Package table implements the rules of a single table on top of the storage engine. The packages
// ingest, retention and store make all their writes through this package's transactions (Tx). A
// commit blocks the rows of erased customers and hides the rows of suspended customers. It also
// updates the derived data: the index of row keys, the cached vectors and the import log. The
// package can also read rows and convert them to a job's schema.
//
//	t := table.New(db, policy)
//	err := t.Pass(ctx, func(pass *table.RowPass) error {
//		_, err := pass.DestroyRows(isTooOld)
//		return err
//	})
//	rows, err := t.Rows(engine.Train)
//
// The package does not parse input files. A Policy holds the state that all tables of a node share.
package table
