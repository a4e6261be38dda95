package ingest

import (
	"cmp"
	"context"
	"io"

	"choir.example/internal/data/schemas"
	"choir.example/node/store/internal/engine"
	"choir.example/node/store/internal/table"
)

// dryRun marks an import that is never committed.
type dryRun struct {
	schema *schemas.Schema // schema to apply before the import; may be nil
}

// DryRun reports the result of setting the given schema and then importing the file. It does not
// change the table. If `schema` is nil, it uses the table's current schema. If `labels` is not nil,
// the file is read as IDX images; see ImportIDX.
func (im *Importer) DryRun(
	ctx context.Context, schema *schemas.Schema, file, labels io.Reader, src Source,
) (done Imported, err error) {
	src.dry = &dryRun{schema: schema}
	if labels != nil {
		done, err = im.ImportIDX(ctx, file, labels, src)
	} else {
		done, err = im.Import(ctx, file, src)
	}
	if !done.Already {
		done.Import = engine.Import{}
	}
	return done, err
}

// beginFor starts the transaction for an import. In a dry run, the transaction sees the table as if
// the new schema had been set.
func (im *Importer) beginFor(dry *dryRun) (*table.Tx, error) {
	if dry == nil {
		return im.table.Begin(), nil
	}
	held, next, err := im.planSchema(dry.schema)
	if err != nil {
		return nil, err
	}
	tx := im.table.Begin()
	if next != nil && next.schema != nil {
		err = cmp.Or(stageSchema(tx, next), tx.DryRun(held, next.schema))
	} else {
		err = tx.DryRun(held, nil)
	}
	if err != nil {
		tx.Abort()
		return nil, err
	}
	return tx, nil
}
