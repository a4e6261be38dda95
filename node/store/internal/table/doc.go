// Package table implements the rules of a single table on top of the storage engine. Packages
// ingest, retention and store make every write through its Tx. A commit blocks rows of erased
// owners, hides rows of suspended owners, and updates derived data: the key index, cached vectors
// and the import log. The package also reads rows converted to a job's schema.
//
//	t := table.New(db, policy)
//	err := t.Pass(ctx, func(pass *table.RowPass) error {
//		_, err := pass.DestroyRows(isTooOld)
//		return err
//	})
//	rows, err := t.Rows(engine.Train)
//
// It does not parse input files. State that all tables of a node share is kept in a Policy.
package table
