// Package engine is the storage engine of one table: an encrypted, transactional store of row
// blocks in a bbolt file. It is the only package that knows the file formats, the encryption keys
// and the locks. It knows nothing of files to import, of erasure rules or of other tables.
//
//	db, err := engine.Open(dir, engine.Config{Key: key})
//	tx, err := db.Edit(ctx)
//	defer tx.Abort()
//	tx.SetSchema(schema)
//	to := tx.NewImport("a.csv", engine.DefaultShares())
//	_, err = to.Add(row, engine.Meta{Part: engine.Train})
//	err = tx.Commit()
//
// Rows are stored in blocks, each sealed under a random key. A directory lists the blocks with
// their keys, the imports and the named values, and is sealed under a wrapping key. That key is in
// a second file, sealed under the node's data key. Destroying rows replaces the wrapping key, so
// older copies of the first file can no longer be decrypted.
//
//	buckets  meta       "layout"; "schema" and "root", sealed under the data key
//	         directory  slot → block, import or value, sealed under the wrapping key
//	         blobs      number → rows of a block, or a large value, sealed under a key of its own
//	         answered   FeedbackKey → place of the block with that row
//
// Migrating an older layout and salvaging a damaged file need these formats, so they are here too.
// Package recovery decides when to salvage, and reports the result.
package engine
