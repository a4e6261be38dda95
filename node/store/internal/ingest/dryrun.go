package ingest

import (
	"cmp"
	"context"
	"io"
	"slices"

	"choir.example/internal/data/schemas"
	"choir.example/node/store/internal/engine"
	"choir.example/node/store/internal/table"
)

// dryRun marks an import that is never committed.
type dryRun struct {
	schema *schemas.Schema // the table would get it first; may be nil
}

// identifies reports whether the schema has a key, an owner or texts, which a known file could
// bring.
func (d *dryRun) identifies() bool {
	return d != nil && d.schema != nil && slices.ContainsFunc(d.schema.Columns,
		func(c schemas.Column) bool { return c.Key || c.Owner || c.KeepsText() })
}

// DryRun returns what SetSchema and then an import would do, and changes nothing. With a nil schema
// the table keeps its own. With labels the file is that of ImportIDX.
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

// beginFor starts the change of an import. A dry run sees the table as if it had got its schema.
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
