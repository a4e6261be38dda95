package datacmd

import (
	"context"
	"fmt"
	"io"

	"choir.example/cmd/choir/internal/localnode"
	"choir.example/model/data"
	"choir.example/node"
	"choir.example/node/store"
)

// readAs returns a source with what its table remembers, to read it here as the node will.
func readAs(
	ctx context.Context, h localnode.Data, table string, src node.Source,
) (node.Source, error) {
	all, err := h.Tables(ctx)
	for _, t := range all {
		if t.Name == table {
			src.CSV = t.ReadAs(src.CSV)
		}
	}
	return src, err
}

// zoneFor returns the schema to set for a table, and says what happens if their zones differ. An
// import keeps the zone of a table with rows, because shops share one schema file.
func zoneFor(
	w io.Writer, all []store.Table, table string, schema *data.Schema, importing bool,
) *data.Schema {
	for _, t := range all {
		switch zone := schema.Zone(); {
		case t.Name != table, rowsIn(t) == 0, zone == "", zone == t.Zone:
		case importing && t.Zone != "":
			fmt.Fprintf(w, "note: table %s keeps its zone %s; choir data schema FILE changes it\n",
				table, t.Zone)
			return schema.WithZone(t.Zone)
		default:
			fmt.Fprintf(w, "note: zone %s holds for new rows of table %s; stored ones keep their "+
				"times and hours\n", zone, table)
		}
	}
	return schema
}

// printDialects says what the tables remember about their files.
func printDialects(w io.Writer, tables []store.Table) {
	for _, t := range tables {
		if flags := t.Dialect.String(); flags != "" {
			fmt.Fprintf(w, "table %s remembers: %s\n", t.Name, flags)
		}
	}
}
