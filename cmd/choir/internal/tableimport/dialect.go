package tableimport

import (
	"cmp"
	"context"
	"fmt"
	"io"

	"choir.example/cmd/choir/internal/localnode"
	"choir.example/internal/data/schemas"
	"choir.example/internal/data/timezone"
	"choir.example/node"
	"choir.example/node/store"
)

// withStoredDialect returns a source with what its table remembers, to read it here as the node
// will.
func withStoredDialect(
	ctx context.Context, h localnode.Data, table string, src node.Source,
) (node.Source, error) {
	all, err := h.Tables(ctx)
	for _, t := range all {
		if t.Name == table && !src.Unrelated {
			src.CSV = t.ReadAs(src.CSV)
		}
	}
	return src, err
}

// zoneFor returns the schema to set for a table. One with rows keeps its zone, or its lack of one,
// because shops share one schema file.
func zoneFor(w io.Writer, all []store.Table, table string, schema *schemas.Schema) *schemas.Schema {
	for _, t := range all {
		if zone := schema.Zone(); t.Name == table && CountRows(t) > 0 && zone != "" && zone != t.Zone {
			if timezone.IsUTC(zone) { // a draft writes it if it knows no other
				return schema.WithZone(t.Zone)
			}
			keeps := "its zone " + t.Zone
			if t.Zone == "" {
				keeps = "its hours as they are written"
			}
			fmt.Fprintf(w, "note: table %s keeps %s; choir data schema --zone %s changes that\n",
				table, keeps, zone)
			return schema.WithZone(t.Zone)
		}
	}
	return schema
}

// SetZone gives a table another zone, and returns its new schema.
func SetZone(
	ctx context.Context, w io.Writer, h localnode.Data, zone string,
) (*schemas.Schema, error) {
	old, err := h.DeclaredSchema(ctx) // words that it sets would outlive their rows
	if err != nil {
		return nil, err
	}
	schema := old.WithZone(zone)
	if schema.Zone() != zone {
		return nil, fmt.Errorf("--zone: table %s has no time column", old.Name)
	}
	if err := h.SetSchema(ctx, schema); err != nil {
		return nil, err
	}
	if old.Zone() != zone {
		fmt.Fprintf(w, "note: the zone of table %s was %s; new rows, requests and feedback now take "+
			"hours and days in %s, and stored rows keep theirs\n",
			old.Name, cmp.Or(old.Zone(), "not set"), zone)
	}
	return h.Schema(ctx)
}

// PrintDialects says what the tables remember about their files.
func PrintDialects(w io.Writer, tables []store.Table) {
	for _, t := range tables {
		if flags := t.Dialect.String(); flags != "" {
			fmt.Fprintf(w, "table %s remembers: %s\n", t.Name, flags)
		}
	}
}
