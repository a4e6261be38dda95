package tableimport

import (
	"cmp"
	"context"
	"fmt"
	"io"

	"choir.example/internal/data/schemas"
	"choir.example/internal/data/timezone"
	"choir.example/node"
	"choir.example/node/store"
)

// withStoredDialect returns src with the table's saved format options applied, so that the command
// reads the file in the same way as the node.
func withStoredDialect(
	ctx context.Context, h loader, table string, src node.Source,
) (node.Source, error) {
	all, err := h.Tables(ctx)
	for _, t := range all {
		if t.Name == table && !src.Unrelated {
			src.CSV = t.ReadAs(src.CSV)
		}
	}
	return src, err
}

// zoneFor returns the given schema with the time zone that the table should have. A table that
// already has rows keeps its current zone, or stays without one. The zone in the schema file may
// not suit this table, because several shops share that file.
func zoneFor(w io.Writer, all []store.Table, table string, schema *schemas.Schema) *schemas.Schema {
	for _, t := range all {
		if zone := schema.Zone(); t.Name == table && CountRows(t) > 0 && zone != "" && zone != t.Zone {
			// Inferred schemas have the time zone UTC by default, so the user probably did not
			// choose it. Keep the table's zone without printing a note.
			if timezone.IsUTC(zone) {
				return schema.WithZone(t.Zone)
			}
			keeps := "its time zone " + t.Zone
			if t.Zone == "" {
				keeps = "its times as written, without a time zone"
			}
			fmt.Fprintf(w, "note: table %s keeps %s; to change that, run choir data schema --zone %s\n",
				table, keeps, zone)
			return schema.WithZone(t.Zone)
		}
	}
	return schema
}

// SetZone changes a table's time zone and returns the table's new schema.
func SetZone(
	ctx context.Context, w io.Writer, h *node.Controller, zone string,
) (*schemas.Schema, error) {
	// Start from the schema that the user declared. The table's full schema also includes the
	// vocabulary that was collected from rows. Saving the full schema would make that vocabulary
	// permanent, but it must be deleted together with the rows.
	old, err := h.DeclaredSchema(ctx)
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
		fmt.Fprintf(w, "note: the time zone of table %s was %s; hours and days are now computed in %s "+
			"for new rows, requests and feedback. Stored rows are unchanged\n",
			old.Name, cmp.Or(old.Zone(), "not set"), zone)
	}
	return h.Schema(ctx)
}

// PrintDialects prints the format options that each table has saved from earlier imports.
func PrintDialects(w io.Writer, tables []store.Table) {
	for _, t := range tables {
		if flags := t.Dialect.String(); flags != "" {
			fmt.Fprintf(w, "saved format options of table %s: %s\n", t.Name, flags)
		}
	}
}
