package tableimport

import (
	"context"
	"fmt"
	"io"

	"choir.example/internal/data/schemas"
	"choir.example/node"
)

// DeclareNoCustomers sets NoCustomers in an existing table's schema, and returns the new schema.
func DeclareNoCustomers(ctx context.Context, h *node.Controller) (*schemas.Schema, error) {
	// The declared schema omits values from rows, which must be deleted together with the rows.
	old, err := h.DeclaredSchema(ctx)
	if err != nil {
		return nil, err
	}
	schema := *old
	schema.NoCustomers = true
	if err := h.SetSchema(ctx, &schema); err != nil {
		return nil, err
	}
	return h.Schema(ctx)
}

// reportNoCustomers prints a note if a schema file has changed a table's NoCustomers setting.
func reportNoCustomers(w io.Writer, table string, was, now bool) {
	switch {
	case now && !was:
		fmt.Fprintf(w, "note: the schema sets noCustomers: true, so erasures skip table %s\n", table)
	case was && !now:
		fmt.Fprintf(w, "note: the schema lacks noCustomers, so erasures no longer skip table %s\n", table)
	}
}
