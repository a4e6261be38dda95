package localnode

import (
	"context"
	"slices"

	"choir.example/internal/present/names"
	"choir.example/node"
	"choir.example/node/store"
)

// ResolveTable converts a table name typed by the user to the name under which the node stores the
// table. A name in a non-Latin script is usually stored as an ASCII identifier (see package
// `names`). ResolveTable returns that identifier if the node has a table with the identifier and
// none with the typed name. Otherwise it returns the name unchanged.
func ResolveTable(ctx context.Context, h *node.Controller, name string) string {
	id := names.Resolve(name)
	if id == name {
		return name
	}
	// An error is ignored here, because the command's next request to the node will report it.
	tables, _ := h.Tables(ctx)
	exists := func(name string) bool {
		return slices.ContainsFunc(tables, func(t store.Table) bool { return t.Name == name })
	}
	if exists(id) && !exists(name) {
		return id
	}
	return name
}
