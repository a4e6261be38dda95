package datacmd

import (
	"context"
	"fmt"
	"io"

	"choir.example/cmd/choir/internal/localnode"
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

// printDialects says what the tables remember about their files.
func printDialects(w io.Writer, tables []store.Table) {
	for _, t := range tables {
		if flags := t.Dialect.String(); flags != "" {
			fmt.Fprintf(w, "table %s remembers: %s\n", t.Name, flags)
		}
	}
}
