package engine

import (
	"bytes"
	"testing"

	"go.etcd.io/bbolt"
)

// An earlier schema may list a category that only the destroyed rows had.
func TestDestructionCoversEarlierSchemas(t *testing.T) {
	dir := t.TempDir()
	db := toyDB(t, dir, 3)
	var earlier []byte
	must(t, db.view(func(btx *bbolt.Tx) error {
		earlier = bytes.Clone(btx.Bucket(bucketMeta).Get(metaSchema))
		return nil
	}))
	isReadable := func() (readable bool) {
		for _, box := range remainingBoxes(t, dir) {
			_, err := box.Open(metaPlace(metaSchema), earlier)
			readable = readable || err == nil
		}
		return readable
	}
	if !isReadable() {
		t.Fatal("no key opens the current schema")
	}
	must(t, destroyImport(db, db.State().Imports[0].ID))
	if isReadable() {
		t.Error("a remaining key opens the earlier schema")
	}
	if reopen(t, db).Schema() == nil {
		t.Error("the schema is lost")
	}
}
