package tableimport

import (
	"cmp"
	"context"
	"errors"
	"io"
	"strings"

	"choir.example/cmd/choir/internal/localnode"
	"choir.example/internal/data/dialects"
	"choir.example/internal/data/schemas"
	"choir.example/internal/job/tablespec"
	"choir.example/node"
)

// dryRunData wraps a node's data for a dry run. SetSchema only records the schema, and the import
// methods ask the node what an import with that schema would do.
type dryRunData struct {
	localnode.Data
	table   string
	pending *pendingSchema
}

// pendingSchema records a SetSchema call that a dry run did not apply.
type pendingSchema struct {
	to     localnode.Data
	table  string
	schema *schemas.Schema
}

func newDryRunData(h localnode.Data) dryRunData {
	return dryRunData{Data: h, pending: &pendingSchema{}}
}

func (d dryRunData) WithTable(name string) localnode.Data {
	d.Data, d.table = d.Data.WithTable(name), name
	return d
}

func (d dryRunData) SetSchema(_ context.Context, schema *schemas.Schema) error {
	own := *schema
	own.LogPredictions = false // does not affect an import, and an older node would reject it
	*d.pending = pendingSchema{d.Data, cmp.Or(d.table, schema.Name), &own}
	return nil
}

func (dryRunData) SetDialect(context.Context, dialects.Dialect) error { return nil }

// Schema returns the pending schema if there is one, and the table's schema otherwise. The pending
// schema lacks the vocabulary that the table has collected from its rows.
func (d dryRunData) Schema(ctx context.Context) (*schemas.Schema, error) {
	if d.pending.schema == nil {
		return d.Data.Schema(ctx)
	}
	schema := *d.pending.schema
	schema.Name = d.pending.table
	return &schema, nil
}

func (d dryRunData) Import(
	ctx context.Context, file io.Reader, src node.Source,
) (node.Imported, error) {
	to, schema := cmp.Or(d.pending.to, d.Data), d.pending.schema
	if schema != nil {
		// An empty file shows whether the node is too old for the schema; see sendSchema.
		_, err := to.DryRun(ctx, schema, strings.NewReader(""), nil, node.Source{Name: src.Name})
		if errors.Is(err, schemas.ErrUnknownField) {
			tablespec.CutOptional(schema)
		}
	}
	return to.DryRun(ctx, schema, file, nil, src)
}

func (d dryRunData) ImportIDX(
	ctx context.Context, images io.Reader, length int64, labels io.Reader, src node.Source,
) (node.Imported, error) {
	return cmp.Or(d.pending.to, d.Data).DryRun(ctx, d.pending.schema, io.LimitReader(images, length),
		labels, src)
}
