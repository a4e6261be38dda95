package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/cmd/choir/internal/rowsfile"
	"choir.example/model/data"
	"choir.example/node"
	"choir.example/node/store"
)

// tableFlag is the flag --table.
type tableFlag struct {
	Table string `help:"The table. Needed if the node has several, unless a schema names one." placeholder:"NAME"`
}

// tableHint adds a hint to an error about the choice of a table.
func tableHint(err error) error {
	switch {
	case errors.As(err, new(*cli.Hinted)):
	case errors.Is(err, store.ErrWhichTable):
		return cli.WithHint(err, "name one with --table")
	case errors.Is(err, store.ErrNoTable):
		return cli.WithHint(err, "a schema makes a table: choir data schema FILE")
	}
	return err
}

// schemaOf sets the schema in a file, if path is not empty. It returns the table that the flag or
// that schema names, and its schema; nil if the node has none. With widen, a schema of another name
// only adds to that of the table.
func (f tableFlag) schemaOf(
	ctx context.Context, t *cli.Terminal, h nodeData, path string, widen bool,
) (nodeData, *data.Schema, error) {
	h = h.table(f.Table)
	if path != "" {
		schema, err := rowsfile.ReadTableSchema(path)
		if err != nil {
			return nil, nil, err
		}
		if h, err = f.setSchema(ctx, t, h, schema, widen); err != nil {
			return nil, nil, err
		}
	}
	schema, err := h.Schema(ctx)
	return h, schema, err
}

func (f tableFlag) setSchema(
	ctx context.Context, t *cli.Terminal, h nodeData, schema *data.Schema, widen bool,
) (nodeData, error) {
	all, err := h.Tables(ctx)
	if err != nil {
		return nil, err
	}
	name := cmp.Or(f.Table, schema.Name)
	if widen && hasTable(all, name) && name != schema.Name {
		held, err := h.Schema(ctx)
		if err != nil {
			return nil, err
		}
		if store.SameColumns(held, schema) {
			fmt.Fprintf(t.Err,
				"table %s keeps its schema; only new categories and wider ranges of %s are added\n",
				name, schema.Name)
			schema = rowsfile.Widen(held, schema)
		}
	}
	if err := h.SetSchema(ctx, schema); errors.Is(err, store.ErrWhichTable) {
		return nil, cli.WithHint(err, fmt.Sprintf(
			"name that table with --table to add to it; --table %s starts a new one", schema.Name))
	} else if err != nil {
		return nil, err
	}
	if all, err = h.Tables(ctx); err != nil || len(all) == 1 {
		return h, err // an older node knows no names
	}
	return h.table(name), nil
}

// endTable ends an import into a table that may be new beside others. It tells of the table, or
// takes it back after a failure, because commands would need --table from then on. A node without
// rows keeps the schema for the next try.
func endTable(
	ctx context.Context, t *cli.Terminal, h nodeData, name string, before []store.Table, failed bool,
) {
	hasRows := func(table store.Table) bool { return rowsIn(table) > 0 }
	switch {
	case len(before) == 0 || hasTable(before, name):
	case failed && slices.ContainsFunc(before, hasRows):
		if _, err := h.DropEmpty(context.WithoutCancel(ctx)); err == nil {
			return
		}
		fallthrough
	default:
		fmt.Fprintf(t.Err, "table %s is new; the node has %d tables\n", name, len(before)+1)
	}
}

func hasTable(all []store.Table, name string) bool {
	return slices.ContainsFunc(all, func(table store.Table) bool { return table.Name == name })
}

func rowsIn(table store.Table) int {
	return table.Rows[node.Train] + table.Rows[node.Validation] + table.Rows[node.Held]
}

// choose returns the table of an import, and its schema.
func (c *dataImport) choose(
	ctx context.Context, t *cli.Terminal, h nodeData,
) (nodeData, *data.Schema, error) {
	h, schema, err := c.schemaOf(ctx, t, h, c.Schema, true)
	if err == nil && schema == nil {
		err = cli.Usage("the store has no schema yet",
			"say what the columns mean with --schema FILE; deploy/local/shop.yaml is an example")
	}
	return h, schema, err
}

// tableImport is an import and its table.
type tableImport struct {
	node.Import
	Table string `json:"table"`
}

// listData returns all tables and their imports, or the named one.
func listData(ctx context.Context, h nodeData, only string) ([]store.Table, []tableImport, error) {
	tables, err := h.Tables(ctx)
	if err != nil {
		return nil, nil, err
	}
	several, imports := len(tables) > 1, []tableImport{}
	tables = slices.DeleteFunc(tables,
		func(t store.Table) bool { return only != "" && t.Name != only })
	if only != "" && len(tables) == 0 {
		_, err := h.table(only).List(ctx) // its error lists the tables
		return nil, nil, tableHint(err)
	}
	for _, table := range tables {
		one := h
		if several {
			one = h.table(table.Name)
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

// tableOfImport returns the table that has an import with exactly this id. It is empty for
// feedback, which all tables may have, and if there is no choice.
func tableOfImport(ctx context.Context, h nodeData, id string) string {
	tables, imports, _ := listData(ctx, h, "") // the deletion reports errors
	imports = slices.DeleteFunc(imports, func(i tableImport) bool { return i.ID != id })
	if len(tables) < 2 || len(imports) != 1 || id == node.FeedbackID {
		return ""
	}
	return imports[0].Table
}

// dataList is `choir data list`.
type dataList struct {
	nodeFlag
	cli.OutputFlag
	Table string `help:"List only this table. Default: all." placeholder:"NAME"`
}

// Help is the text of --help.
func (dataList) Help() string { return "Example: choir data list" }

// Run lists imports.
func (c *dataList) Run(ctx context.Context, t *cli.Terminal) (err error) {
	h, done, err := c.open(ctx, t)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, done()) }()
	return printData(ctx, t, c.OutputFlag, h, c.Table)
}

// printData prints the imports of all tables, or of the named one.
func printData(
	ctx context.Context, t *cli.Terminal, out cli.OutputFlag, h nodeData, only string,
) error {
	tables, imports, err := listData(ctx, h, only)
	if err != nil {
		return err
	}
	if out.JSON() {
		return cli.PrintJSON(t.Out, map[string]any{"imports": imports, "tables": tables})
	}
	from := 1 // the imports of one table need no column for it
	if len(imports) > 0 && imports[0].Table != imports[len(imports)-1].Table {
		from = 0
	}
	tab := cli.NewTable([]string{"TABLE", "IMPORT", "FILE", "TIME", "ROWS", "TRAIN", "VALIDATION",
		"HELD", "LEFT OUT", "SHA-256"}[from:]...)
	for _, i := range imports {
		tab.Add([]any{i.Table, i.ID, i.File, i.Time.UTC().Format(time.RFC3339), i.Rows, i.Train,
			i.Validation, i.Held, i.Skipped, i.Digest[:min(len(i.Digest), 16)]}[from:]...)
	}
	if err := tab.Print(t.Out, "nothing is imported"); err != nil {
		return err
	}
	printTableRows(t.Out, tables)
	for _, table := range tables {
		if table.Damaged != "" {
			fmt.Fprintf(t.Err, "warning: table %s is damaged: %s\n", table.Name, table.Damaged)
		}
	}
	return nil
}

// printTableRows prints a line for each of several tables.
func printTableRows(w io.Writer, tables []store.Table) {
	for _, table := range tables {
		switch {
		case len(tables) == 1:
		case len(table.Rows) == 0:
			fmt.Fprintf(w, "table %s: cannot be opened\n", table.Name)
		default:
			fmt.Fprintf(w, "table %s: %d rows for training, %d for validation, %d held back\n",
				table.Name, table.Rows[node.Train], table.Rows[node.Validation], table.Rows[node.Held])
		}
	}
}

// dataDrop is `choir data drop`.
type dataDrop struct {
	nodeFlag
	cli.OutputFlag
	Table string `arg:"" help:"The table, from choir data list."`
	Yes   bool   `help:"Do not ask for confirmation."`
}

// Help is the text of --help.
func (dataDrop) Help() string {
	return `Removes a table with its schema, imports and feedback, also a damaged one, and destroys its
keys. Backups that were written before still hold the rows. The node goes on serving its models.

Example: choir data drop visits --yes`
}

// Run drops a table.
func (c *dataDrop) Run(ctx context.Context, t *cli.Terminal) (err error) {
	if c.Table == "" {
		return cli.Usage("the name of the table is empty", "choir data list shows the tables")
	}
	if err := cli.Confirm(t, c.Yes, "drop table "+c.Table+" and destroy all its rows?"); err != nil {
		return err
	}
	h, done, err := c.open(ctx, t)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, done()) }()
	gone, err := h.table(c.Table).Drop(ctx)
	switch {
	case err != nil:
		return err
	case c.JSON():
		return cli.PrintJSON(t.Out, gone)
	case len(gone.Rows) == 0:
		_, err = fmt.Fprintf(t.Out, "table %s is dropped\n", gone.Name)
	default:
		_, err = fmt.Fprintf(t.Out, "table %s is dropped: %d rows\n", gone.Name, rowsIn(gone))
	}
	return err
}
