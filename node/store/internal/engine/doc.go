// Package engine is the storage engine of one table: an encrypted, transactional store of row
// blocks in a bbolt file. It is the only package that deals with the file formats, the encryption
// keys and the locks. Parsing imported files, erasure rules and managing several tables are left to
// the packages built on it.
//
//	db, err := engine.Open(dir, engine.Config{Key: key})
//	tx, err := db.Edit(ctx)
//	defer tx.Abort()
//	tx.SetSchema(schema)
//	to := tx.NewImport("a.csv", engine.DefaultShares())
//	_, err = to.Add(row, engine.Meta{Part: engine.Train})
//	err = tx.Commit()
//
// Rows are stored in blocks, each encrypted with its own random key and identified by a sequence
// number called its place. An index called the directory lists the blocks with their keys, the
// imports and the named values. The directory is encrypted with a wrapping key, which is kept in a
// separate key file that is encrypted with the node's data key. Destroying rows replaces the
// wrapping key, so older copies of the bbolt file can no longer be decrypted.
//
// The bbolt file has these buckets:
//
//	meta       "layout" (format version); "root", encrypted with the data key; "schema",
//	           encrypted with the wrapping key
//	directory  slot → block, import or value, encrypted with the wrapping key
//	blobs      id → rows of a block, or a large value, encrypted with its own key
//	answered   FeedbackKey → place of the block that holds the feedback row
//
// This package also migrates older file formats and salvages damaged files, because both depend on
// these formats. Package recovery decides when to salvage, and reports the result.
package engine
