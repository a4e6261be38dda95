// Package table adds the rules of a table to the storage engine. Every write of the layers above
// goes through its Tx, whose commit keeps erased owners out, hides suspended ones, and updates what
// is derived from rows: the key index, cached vectors and the import log. It also reads rows in
// terms of a job's schema.
//
//	t := table.New(db, policy)
//	err := t.Pass(ctx, func(pass *table.RowPass) error {
//		_, err := pass.DestroyRows(isTooOld)
//		return err
//	})
//	rows, err := t.Rows(engine.Train)
//
// It reads no files to import, and knows one table at a time. A Policy has what tables share.
package table
