package tableimport

import (
	"cmp"
	"context"
	"io"

	"choir.example/internal/data/dialects"
	"choir.example/internal/data/schemas"
	"choir.example/node"
	"choir.example/node/store"
)

// target is the node's data that an import goes to. In a dry run, SetSchema only records the
// schema, and the import methods ask the node what an import with that schema would do.
type target struct {
	*node.Controller
	table   string
	pending *pendingSchema // nil unless this is a dry run
}

// pendingSchema records a SetSchema call that a dry run did not apply.
type pendingSchema struct {
	to     *node.Controller
	table  string
	schema *schemas.Schema
}

func (d target) dryRun() target {
	d.pending = &pendingSchema{}
	return d
}

// Table selects a table by name.
func (d target) Table(name string) target {
	d.Controller = d.Controller.Table(name)
	d.table = name
	return d
}

func (d target) SetSchema(ctx context.Context, schema *schemas.Schema) error {
	if d.pending == nil {
		return d.Controller.SetSchema(ctx, schema)
	}
	own := *schema
	own.LogPredictions = false // does not affect an import
	*d.pending = pendingSchema{d.Controller, cmp.Or(d.table, schema.Name), &own}
	return nil
}

func (d target) SetDialect(ctx context.Context, dialect dialects.Dialect) error {
	if d.pending != nil {
		return nil
	}
	return d.Controller.SetDialect(ctx, dialect)
}

// Schema returns the pending schema if there is one, and the table's schema otherwise. The pending
// schema lacks the vocabulary that the table has collected from its rows.
func (d target) Schema(ctx context.Context) (*schemas.Schema, error) {
	if d.pending == nil || d.pending.schema == nil {
		return d.Controller.Schema(ctx)
	}
	schema := *d.pending.schema
	schema.Name = d.pending.table
	return &schema, nil
}

func (d target) Import(
	ctx context.Context, file io.Reader, src node.Source,
) (store.Imported, error) {
	if d.pending == nil {
		return d.Controller.Import(ctx, file, src)
	}
	return cmp.Or(d.pending.to, d.Controller).DryRun(ctx, d.pending.schema, file, nil, src)
}

func (d target) ImportIDX(
	ctx context.Context, images io.Reader, length int64, labels io.Reader, src node.Source,
) (store.Imported, error) {
	if d.pending == nil {
		return d.Controller.ImportIDX(ctx, images, length, labels, src)
	}
	to := cmp.Or(d.pending.to, d.Controller)
	return to.DryRun(ctx, d.pending.schema, io.LimitReader(images, length), labels, src)
}
