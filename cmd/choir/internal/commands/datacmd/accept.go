package datacmd

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/cmd/choir/internal/localnode"
	"choir.example/internal/present/format"
	"choir.example/internal/present/names"
	"choir.example/internal/usererr"
	"choir.example/node"
	"choir.example/node/store"
)

// accept implements `choir data schema --accept`. It sets exactly the schemas that it has shown.
func (c *schemaCommand) accept(ctx context.Context, t *cli.Terminal) error {
	file, err := c.ReadConfig()
	if err != nil {
		return err
	}
	changes, err := localnode.SchemaChanges(ctx, t, file, 2*time.Minute)
	if err != nil {
		return usererr.WithHint(err, "try again when an up-to-date coordinator is reachable; or get "+
			"the schema file from the operator, and run choir data schema FILE")
	}
	changes = slices.DeleteFunc(changes, func(change node.SchemaChange) bool {
		return c.Table != "" && change.Table != c.Table && change.Table != names.Resolve(c.Table)
	})
	accepted := []node.SchemaChange{}
	var conflicts error
	for _, change := range changes {
		if change.Conflict != "" {
			conflicts = errors.Join(conflicts, errors.New(format.OneLine(fmt.Sprintf(
				"table %s cannot be extended for job %s: %s", change.Table, change.Job, change.Conflict))))
			continue
		}
		if err := c.acceptOne(ctx, t, change); err != nil {
			return err
		}
		change.Schema = nil
		accepted = append(accepted, change)
	}
	switch {
	case conflicts != nil:
		return usererr.WithHint(conflicts, "ask the operator to change the job; or delete the table "+
			"and its rows with choir data drop, run this command again, and import the files again. If "+
			"only the label's values differ, it is enough to delete the imports with choir data delete")
	case c.JSON():
		return cli.PrintJSON(t.Out, struct {
			Accepted []node.SchemaChange `json:"accepted"`
		}{accepted})
	case len(accepted) == 0:
		fmt.Fprintln(t.Out, "no schema change is waiting")
	}
	return nil
}

// acceptOne shows a change, asks for confirmation and applies it.
func (c *schemaCommand) acceptOne(
	ctx context.Context, t *cli.Terminal, change node.SchemaChange,
) (err error) {
	table := format.OneLine(change.Table)
	need, result := "these changes to table", "changed table %s; stored rows have no values in "+
		"new columns until you import their files again\n"
	if change.New {
		need, result = "the new table", "created table %s; fill it with choir data import --table "+
			"%[1]s FILE\n"
	}
	fmt.Fprintf(t.Err, "job %s needs %s %s:\n", format.OneLine(change.Job), need, table)
	for _, line := range change.Changes {
		fmt.Fprintln(t.Err, " ", format.OneLine(line))
	}
	if err := cli.Confirm(t, c.Yes, "Accept this schema for table "+table+"?"); err != nil {
		return err
	}
	h, done, err := c.OpenData(ctx, t)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, done()) }()
	if change.New {
		err = createTable(ctx, h, change)
	} else {
		err = h.Table(change.Table).SetSchema(ctx, change.Schema)
	}
	if err == nil && !c.JSON() {
		fmt.Fprintf(t.Out, result, table)
	}
	return err
}

// createTable creates a job's table. If another table reads the same files, the new one gets its
// time zone and format options.
func createTable(ctx context.Context, h *node.Controller, change node.SchemaChange) error {
	tables, err := h.Tables(ctx)
	if err != nil {
		return err
	}
	k := slices.IndexFunc(tables, func(other store.Table) bool {
		schema, err := h.Table(other.Name).Schema(ctx)
		return err == nil && store.SameColumns(schema, change.Schema)
	})
	created, schema := h.Table(change.Table), change.Schema
	if k >= 0 && tables[k].Zone != "" {
		schema = schema.WithZone(tables[k].Zone)
	}
	if err := created.SetSchema(ctx, schema); err != nil || k < 0 {
		return err
	}
	return created.SetDialect(ctx, tables[k].Dialect)
}
