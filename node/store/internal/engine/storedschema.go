package engine

import (
	"fmt"

	"choir.example/internal/data/schemas"
	"choir.example/internal/usererr"
	"choir.example/privacy/seal"

	"go.etcd.io/bbolt"
)

// sealSchema encrypts a schema with the wrapping key. Imports add values of rows to a schema, and
// its earlier versions stay in the file's free pages, so they must be destroyed with the rows.
//
// Versions before 7 use the data key. So does a table that they can still open.
func (db *DB) sealSchema(wrap *seal.Box, s *schemas.Schema) []byte {
	if db.keys.outdated {
		wrap = db.box
	}
	return wrap.Seal(metaPlace(metaSchema), s.Encode())
}

// loadSchema reads the schema into st, whose root must already be loaded.
func (db *DB) loadSchema(btx *bbolt.Tx, st *State) error {
	sealed := btx.Bucket(bucketMeta).Get(metaSchema)
	if sealed == nil {
		return nil
	}
	wrap, err := db.keys.open(st.key.String())
	if err != nil {
		return err
	}
	b, err := db.box.Open(metaPlace(metaSchema), sealed)
	if err != nil && wrap != nil {
		b, err = wrap.Open(metaPlace(metaSchema), sealed)
	}
	if err != nil {
		return usererr.WithKind(fmt.Errorf("schema: %w: the schema is damaged, or was encrypted "+
			"with keys other than those in the node's directory", err), ErrDamaged)
	}
	if st.Schema, err = schemas.Decode(b); err != nil {
		return err
	}
	st.Shape = ShapeOf(st.Schema)
	return nil
}
