package tableimport

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/cmd/choir/internal/rowsfile"
	"choir.example/internal/data/schemas"
	"choir.example/internal/usererr"
	"choir.example/node"
	"choir.example/node/store"
)

// TableFlag defines the --table flag.
type TableFlag struct {
	Table string `help:"The table to use. Required if the node has several tables, unless a schema or an imported file's columns identify it." placeholder:"NAME"`

	// OwnSchema lets a schema that only widens a table also mark its existing columns as shareable,
	// and change logPredictions.
	OwnSchema bool `kong:"-"`
	// DeleteLog lets a schema without logPredictions delete the table's log without asking.
	DeleteLog bool `kong:"-"`
	// imports is true for choir data import, whose schema must describe what is stored.
	imports bool
}

// TableHint adds a hint to an error about the choice of a table.
func TableHint(err error) error {
	switch {
	case errors.As(err, new(*usererr.Hinted)):
	case errors.Is(err, store.ErrWhichTable):
		return usererr.WithHint(err, "choose a table with --table")
	case errors.Is(err, store.ErrNoTable):
		return usererr.WithHint(err, "create the table with choir data schema FILE")
	}
	return err
}

// SchemaOf returns the selected table and its schema. The schema is nil if the node has none.
//
// If path is not empty, SchemaOf first applies the schema in that file. The schema's name selects
// the table unless --table is set.
//
// The file's schema normally replaces the table's. If `widen` is true, there are two exceptions:
//
//   - If the two schemas have different names, only the file's categories, ranges and aliases are
//     added to the table's schema.
//   - If they have the same name and the table has "grow: true", nothing is removed from the
//     table's schema.
func (f TableFlag) SchemaOf(
	ctx context.Context, t *cli.Terminal, h *node.Controller, path string, widen bool,
) (*node.Controller, *schemas.Schema, error) {
	table, schema, err := f.schemaOf(ctx, t, target{Controller: h}, path, widen)
	return table.Controller, schema, err
}

func (f TableFlag) schemaOf(
	ctx context.Context, t *cli.Terminal, h target, path string, widen bool,
) (target, *schemas.Schema, error) {
	h = h.Table(f.Table)
	if path != "" {
		schema, err := rowsfile.ReadTableSchema(path)
		if err != nil {
			return h, nil, err
		}
		if h, err = f.setSchema(ctx, t, h, schema, widen); err != nil {
			return h, nil, err
		}
	}
	schema, err := h.Schema(ctx)
	return h, schema, err
}

func (f TableFlag) setSchema(
	ctx context.Context, t *cli.Terminal, h target, schema *schemas.Schema, widen bool,
) (target, error) {
	all, err := h.Tables(ctx)
	if err != nil {
		return h, err
	}
	name := cmp.Or(f.Table, schema.Name)
	var read []string
	noCustomers, logged := false, false
	if hasTable(all, name) {
		table := h.Table(name)
		held, err := table.Schema(ctx)
		if err != nil {
			return h, err
		}
		if hasRows(all, name) {
			read = ignoredButStored(held, schema)
			if err := checkGuestsKept(held, schema); err != nil && widen {
				fmt.Fprintf(t.Err, "note: %v\n", err)
			} else if err != nil {
				return h, usererr.WithHint(err, "keep them in the file, or delete all imports first")
			}
		}
		// A routine import or a new invitation must not undo the owner's declaration.
		noCustomers, logged = held.NoCustomers, schemas.LogsPredictions(held)
		if widen && noCustomers && schemas.CustomerColumn(schema) == "" {
			schema.NoCustomers = true
		}
		if widen && !f.OwnSchema {
			keepUnshared(t, held, schema)
		}
		switch {
		case read != nil && (!widen || f.imports):
			err = usererr.WithHint(fmt.Errorf("table %s already has rows with column %s, so the column "+
				"cannot be ignored",
				name, read[0]), ignoreHint)
		case widen:
			schema, err = widened(ctx, t, table, held, schema, hasRows(all, name))
		case logged && !schemas.LogsPredictions(schema):
			err = cli.Confirm(t, f.DeleteLog, "The schema lacks logPredictions: true. Delete the "+
				"prediction log of table "+name+"?")
		}
		if err == nil && widen && !f.OwnSchema {
			schema, err = keepLogSetting(ctx, t.Err, table, schema, held.LogPredictions, hasRows(all, name))
		}
		if err != nil {
			return h, err
		}
		schema.ReplaceGroups = held.ReplaceGroups // has no effect, so it must not change the digest
	}
	schema = zoneFor(t.Err, all, name, schema)
	if err := h.SetSchema(ctx, schema); errors.Is(err, store.ErrWhichTable) {
		return h, usererr.WithHint(err, fmt.Sprintf(
			"to add rows to the existing table, select it with --table; to create a new table, use "+
				"--table %s", schema.Name))
	} else if err != nil {
		return h, err
	}
	reportNoCustomers(t.Err, name, noCustomers, schema.NoCustomers)
	if hasTable(all, name) {
		reportLogSetting(t.Err, name, logged, schemas.LogsPredictions(schema))
	}
	for _, column := range read {
		fmt.Fprintf(t.Err, "note: the job ignores column %[2]s, but table %[1]s still stores it; %[3]s\n",
			name, column, ignoreHint)
	}
	if all, err = h.Tables(ctx); err != nil || len(all) == 1 {
		// If the node has only one table, do not select it by name. The node may run an older
		// version of choir, which does not support table names.
		return h, err
	}
	return h.Table(name), nil
}

// keepUnshared clears Shareable in the columns of schema that the table (`held`) does not share.
// Proposed values cannot be erased, so a routine import must not undo the owner's decision.
func keepUnshared(t *cli.Terminal, held, schema *schemas.Schema) {
	var kept []string
	for i := range schema.Columns {
		c := &schema.Columns[i]
		if k := schemas.ColumnIndex(held, c.Name); k >= 0 && c.Shareable && !held.Columns[k].Shareable {
			c.Shareable, kept = false, append(kept, c.Name)
		}
	}
	if kept != nil {
		fmt.Fprintf(t.Err, "note: table %s does not share the values of %s; to mark them as shareable, "+
			"run choir data schema FILE\n", held.Name, schemas.QuotedList(kept))
	}
}

// checkGuestsKept returns an error if a schema lacks ids that a table with rows lists under guests.
func checkGuestsKept(held, schema *schemas.Schema) error {
	for _, c := range schema.Columns {
		k := schemas.ColumnIndex(held, c.Name)
		if k < 0 {
			continue
		}
		if ids := schemas.GuestsBeyond(held.Columns[k].Guests, c.Guests); len(ids) > 0 {
			return fmt.Errorf("table %s keeps the ids %s under guests, because their rows are stored "+
				"without a customer", held.Name, schemas.QuotedList(ids))
		}
	}
	return nil
}

const ignoreHint = "to remove the column: (1) delete all imports; (2) set the schema; (3) import " +
	"the files again"

// ignoredButStored returns the columns that the table will continue to read even though the new
// schema ignores them. The table keeps these columns because its existing rows contain them.
func ignoredButStored(held, schema *schemas.Schema) (names []string) {
	joined, _ := schema.Join(held)
	for _, name := range schema.Ignore {
		if !slices.Contains(joined.Ignore, name) {
			names = append(names, name)
		}
	}
	return names
}

// widened returns the new schema of an existing table when an import supplies a schema file. `held`
// is the table's current schema.
//
//   - If the two schemas have the same columns but different names, the table keeps its schema and
//     gains the file's categories, ranges and aliases.
//   - Otherwise, if the table has "grow: true" and `rows` is true, the result is the file's schema
//     plus the table's aliases.
//   - In all other cases, the result is the file's schema.
func widened(
	ctx context.Context, t *cli.Terminal, table target, held, schema *schemas.Schema,
	rows bool,
) (*schemas.Schema, error) {
	switch {
	case held.Name != schema.Name && store.SameColumns(held, schema):
		fmt.Fprintf(t.Err,
			"table %s keeps its schema; only new categories, wider ranges and aliases are taken from "+
				"schema %s. To add a key or make any other change, set name: %[1]s in the schema file\n",
			held.Name, schema.Name)
		// Start from the schema that the user declared, without the categories and ids that the
		// table has since collected from its rows. The result is saved as the new declared schema.
		// Including the collected values would treat them as if the user had reviewed them.
		declared, err := table.DeclaredSchema(ctx)
		if err != nil {
			return nil, err
		}
		return rowsfile.WithAliases(rowsfile.Widen(declared, schema), schema)
	case held.Grow && rows:
		return rowsfile.KeepAliases(held, schema), nil
	}
	return schema, nil
}

// reportNewTable prints a note if an import has added a table to a node that already had tables. If
// the import failed, it drops the empty new table instead, so that later commands do not need
// --table. However, if the node has no rows in any table, the new table is kept, so that a retry
// can reuse its schema.
func reportNewTable(
	ctx context.Context, t *cli.Terminal, h target, name string, before []store.Table,
	failed bool,
) {
	filled := func(table store.Table) bool { return CountRows(table) > 0 }
	switch {
	case len(before) == 0 || hasTable(before, name):
	case failed && slices.ContainsFunc(before, filled):
		if _, err := h.DropEmpty(context.WithoutCancel(ctx)); err == nil {
			return
		}
		fallthrough
	default:
		fmt.Fprintf(t.Err, "created table %s; the node now has %d tables\n", name, len(before)+1)
	}
}

func hasTable(all []store.Table, name string) bool {
	return slices.ContainsFunc(all, func(table store.Table) bool { return table.Name == name })
}

func hasRows(all []store.Table, name string) bool {
	return slices.ContainsFunc(all,
		func(table store.Table) bool { return table.Name == name && CountRows(table) > 0 })
}

// CountRows returns the number of rows in all splits of a table.
func CountRows(table store.Table) int {
	return table.Rows[store.Train] + table.Rows[store.Validation] + table.Rows[store.Held] + table.Waiting
}
