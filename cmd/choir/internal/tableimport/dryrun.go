package tableimport

import (
	"cmp"
	"context"
	"io"

	"choir.example/cmd/choir/internal/localnode"
	"choir.example/internal/data/dialects"
	"choir.example/internal/data/schemas"
	"choir.example/node"
)

// dryData is a node's data in a dry run. It keeps the schema that it is given to itself, and asks
// the node what an import with that schema would do.
type dryData struct {
	localnode.Data
	table string
	given *givenSchema
}

// givenSchema is a call of SetSchema.
type givenSchema struct {
	to     localnode.Data
	table  string
	schema *schemas.Schema
}

func newDryData(h localnode.Data) dryData { return dryData{Data: h, given: &givenSchema{}} }

func (d dryData) WithTable(name string) localnode.Data {
	d.Data, d.table = d.Data.WithTable(name), name
	return d
}

func (d dryData) SetSchema(_ context.Context, schema *schemas.Schema) error {
	*d.given = givenSchema{d.Data, cmp.Or(d.table, schema.Name), schema}
	return nil
}

func (dryData) SetDialect(context.Context, dialects.Dialect) error { return nil }

// Schema returns the given schema. It lacks the values that the table has taken from rows.
func (d dryData) Schema(ctx context.Context) (*schemas.Schema, error) {
	if d.given.schema == nil {
		return d.Data.Schema(ctx)
	}
	schema := *d.given.schema
	schema.Name = d.given.table
	return &schema, nil
}

func (d dryData) Import(
	ctx context.Context, file io.Reader, src node.Source,
) (node.Imported, error) {
	return cmp.Or(d.given.to, d.Data).DryRun(ctx, d.given.schema, file, nil, src)
}

func (d dryData) ImportIDX(
	ctx context.Context, images io.Reader, length int64, labels io.Reader, src node.Source,
) (node.Imported, error) {
	return cmp.Or(d.given.to, d.Data).DryRun(ctx, d.given.schema, io.LimitReader(images, length),
		labels, src)
}
