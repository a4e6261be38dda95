package datacmd

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/cmd/choir/internal/localnode"
	"choir.example/cmd/choir/internal/tableimport"
	"choir.example/cmd/choir/internal/view"
	"choir.example/node"
	"choir.example/node/store"
)

// tableImport is an import together with the name of its table.
type tableImport struct {
	store.Import
	Table string `json:"table"`
}

// listData returns the node's tables and their imports. If `only` is not empty, the result is
// limited to the table with that name.
func listData(
	ctx context.Context, h *node.Controller, only string,
) ([]store.Table, []tableImport, error) {
	tables, err := h.Tables(ctx)
	if err != nil {
		return nil, nil, err
	}
	several, imports := len(tables) > 1, []tableImport{}
	tables = slices.DeleteFunc(tables,
		func(t store.Table) bool { return only != "" && t.Name != only })
	if only != "" && len(tables) == 0 {
		// The requested table does not exist. Call List only to get its error, which names the
		// existing tables.
		_, err := h.Table(only).List(ctx)
		return nil, nil, tableimport.TableHint(err)
	}
	for _, table := range tables {
		one := h
		if several {
			one = h.Table(table.Name)
		}
		all, err := one.List(ctx)
		if err != nil && table.Damaged == "" {
			return nil, nil, err
		}
		for _, i := range all {
			imports = append(imports, tableImport{i, table.Name})
		}
	}
	return tables, imports, nil
}

// tableOfImport returns the name of the table that has an import with exactly this id. It returns
// "" in these cases:
//   - The node has fewer than two tables.
//   - No import, or more than one import, has the id.
//   - The id is the fixed id of feedback rows, which every table may have.
func tableOfImport(ctx context.Context, h *node.Controller, id string) string {
	// An error is ignored here, because the caller goes on to delete the import and reports any
	// error then.
	tables, imports, _ := listData(ctx, h, "")
	imports = slices.DeleteFunc(imports, func(i tableImport) bool { return i.ID != id })
	if len(tables) < 2 || len(imports) != 1 || id == store.FeedbackID {
		return ""
	}
	return imports[0].Table
}

// listCommand implements `choir data list`.
type listCommand struct {
	localnode.Flag
	cli.OutputFlag
	Table string `help:"List only this table. Default: all." placeholder:"NAME"`
}

// Help returns the detailed text for --help.
func (listCommand) Help() string { return "Example: choir data list" }

// ChooseNode defaults to the first shop.
func (c *listCommand) ChooseNode(t *cli.Terminal) error { return c.ChooseFirst(t) }

// Run lists imports.
func (c *listCommand) Run(ctx context.Context, t *cli.Terminal) (err error) {
	h, done, err := c.OpenData(ctx, t)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, done()) }()
	c.Table = localnode.ResolveTable(ctx, h, c.Table)
	return printData(ctx, t, c.OutputFlag, h, c.Table)
}

// printData prints the imports of all tables, or of the named one.
func printData(
	ctx context.Context, t *cli.Terminal, out cli.OutputFlag, h *node.Controller, only string,
) error {
	tables, imports, err := listData(ctx, h, only)
	if err != nil {
		return err
	}
	if out.JSON() {
		return cli.PrintJSON(t.Out, map[string]any{"imports": imports, "tables": tables})
	}
	tab := importsTable(imports)
	none := "no imports"
	if slices.ContainsFunc(tables, func(t store.Table) bool { return t.Damaged != "" }) {
		none = "the imports of a damaged table cannot be listed"
	}
	if err := tab.Print(t.Out, none); err != nil {
		return err
	}
	view.PrintTableRows(t.Out, tables)
	view.PrintZones(t.Out, tables)
	tableimport.PrintDialects(t.Out, tables)
	for _, table := range tables {
		if table.Damaged != "" {
			fmt.Fprintf(t.Err, "warning: table %s is damaged: %s\n", table.Name, table.Damaged)
		}
	}
	return nil
}

// importsTable has a TABLE column only if there are several tables, and a SOURCE column only if an
// import names its source.
func importsTable(imports []tableImport) *cli.Table {
	header := []string{"TABLE", "IMPORT", "FILE", "TIME", "ROWS", "TRAIN", "VALIDATION", "TEST",
		"SKIPPED", "SHA-256", "SOURCE"}
	from, to := 1, len(header)-1
	if len(imports) > 0 && imports[0].Table != imports[len(imports)-1].Table {
		from = 0
	}
	if slices.ContainsFunc(imports, func(i tableImport) bool { return i.Source != "" }) {
		to++
	}
	tab := cli.NewTable(header[from:to]...)
	for _, i := range imports {
		tab.Add([]any{i.Table, i.ID, i.File, i.Time.UTC().Format(time.RFC3339), i.Rows, i.Train,
			i.Validation, i.Held, i.Skipped, i.Digest[:min(len(i.Digest), 16)],
			i.Source}[from:to]...)
	}
	return tab
}
