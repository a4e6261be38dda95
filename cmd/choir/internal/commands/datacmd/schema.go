package datacmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/cmd/choir/internal/localnode"
	"choir.example/cmd/choir/internal/rowsfile"
	"choir.example/cmd/choir/internal/tableimport"
	"choir.example/internal/data/infer"
	"choir.example/internal/data/schemas"
	"choir.example/internal/data/timezone"
	"choir.example/internal/present/format"
	"choir.example/internal/usererr"
)

// schemaCommand is `choir data schema`.
type schemaCommand struct {
	localnode.Flag
	cli.OutputFlag
	File string `arg:"" optional:"" help:"Set this schema, in YAML or JSON. If its table holds rows, it may only add to the old one." type:"path"`
	tableimport.TableFlag
	All    bool   `help:"Also show the rare and personal values that a table with grow has taken from its rows."`
	Draft  string `help:"Print a draft schema for this file of rows: CSV, JSON lines, Parquet or .xlsx; or for a folder of Parquet parts or of images. It needs no node." placeholder:"FILE" type:"path"`
	Format string `help:"Format of the file for --draft: csv or jsonl. Default: detected." enum:"csv,jsonl," default:""`

	Label   string `help:"For --draft: the column to predict. Default: guessed." placeholder:"COLUMN"`
	NodesBy string `help:"For --draft: a column that only says which node holds the row. The schema ignores it." placeholder:"COLUMN"`
	Encoder string `help:"For --draft: a pretrained encoder for the text columns, such as sentence-transformers/all-MiniLM-L6-v2, or its folder. Default: hashed n-grams." placeholder:"NAME"`
	rowsfile.Flags
}

// Help is the text of --help.
func (schemaCommand) Help() string {
	return `--draft reads a file as choir data import does, with the same flags, and prints a schema that its
rows fit. Comments mark what only you can decide. FILE sets the schema of the table with its
name, or makes that table. While a table holds rows, a new schema may only add categories, ids,
optional columns, a key or an owner, and widen ranges. A table with grow keeps what the schema
lacks. --table gives the schema another name. A table with rows keeps its time zone; only --zone
changes it, with or without FILE.

Example: choir data schema --draft visits.csv --label bought > visits.yaml`
}

// Run shows, sets or drafts a schema.
func (c *schemaCommand) Run(ctx context.Context, t *cli.Terminal) (err error) {
	switch {
	case c.Draft != "" && (c.File != "" || c.JSON()):
		return usererr.Usage("--draft prints a schema in YAML and cannot be used with FILE or -o json",
			"choir data schema --draft "+filepath.Base(c.Draft)+" > schema.yaml")
	case c.Draft != "" && c.Table != "":
		return usererr.Usage("--draft needs no node, and cannot be used with --table",
			"give --table to choir data import")
	case c.Encoder != "" && (c.Draft == "" || rowsfile.IsImageFolder(c.Draft)):
		return usererr.Usage("--encoder needs --draft with a file of texts",
			"in a schema's file, write encoder: NAME into the text column")
	case rowsfile.IsImageFolder(c.Draft):
		text, err := rowsfile.DraftFolder(c.Draft, cmp.Or(c.Label, "class"))
		if err == nil {
			_, err = t.Out.Write(text)
		}
		return err
	case c.Draft != "":
		d, err := rowsfile.Draft(t, c.Draft, c.Format, &c.Flags,
			infer.DraftOptions{Label: c.Label, NodesBy: c.NodesBy})
		if err == nil {
			err = d.SetEncoder(t, c.Encoder, c.Draft)
		}
		if err == nil {
			_, err = t.Out.Write(d.Text)
		}
		return err
	case c.Format != "" || c.Label != "" || c.NodesBy != "" || c.Flags != rowsfile.Flags{Zone: c.Zone}:
		return usererr.Usage("flags about rows need --draft", "")
	}
	if _, err := timezone.Load(cmp.Or(c.Zone, "UTC")); err != nil {
		return usererr.Usage(fmt.Sprintf("--zone is %q, %v", c.Zone, err), "")
	}
	h, done, err := c.OpenData(ctx, t)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, done()) }()
	h, schema, err := c.SchemaOf(ctx, t, h, c.File, false)
	if err == nil && schema != nil && c.Zone != "" {
		schema, err = tableimport.SetZone(ctx, t.Err, h, c.Zone)
	}
	if err != nil {
		return tableimport.TableHint(err)
	}
	if schema == nil {
		return usererr.WithHint(errors.New("the store has no schema yet"),
			"choir data schema FILE sets one; so does choir data import --schema FILE")
	}
	noRows := func(func(schemas.Row)) error { return nil }
	if schema, err = infer.ToShare(schema, schema, noRows); err != nil { // all but blanked places
		return err
	}
	if !c.All {
		if schema, err = shareableSchema(ctx, t, h, schema); err != nil {
			return usererr.WithHint(err, "--all shows the schema without reading its rows")
		}
	}
	if c.JSON() {
		return cli.PrintJSON(t.Out, schema)
	}
	fmt.Fprintf(t.Out, "schema %s: a row is a %s; %s is predicted; digest %x\n", schema.Name,
		schema.Unit, schema.Label, schema.Digest())
	if schema.Grow {
		fmt.Fprintln(t.Out, "grow: true; the table takes new categories and wider ranges from its rows")
	}
	tab := cli.NewDataTable("COLUMN", "KIND", "VALUES", "REQUIRED")
	pixels := schema.Image != nil &&
		!slices.ContainsFunc(schema.Columns,
			func(c schemas.Column) bool { return c.Kind == schemas.Image })
	if pixels {
		tab.Add("", "image", fmt.Sprint(schema.Image), "yes")
	}
	for _, col := range schema.Columns {
		if pixels && col.Name != schema.Label {
			continue // a pixel
		}
		tab.Add(col.Name, col.Kind, rowsfile.ColumnValues(&col),
			map[bool]string{true: "yes", false: ""}[col.Required])
	}
	return tab.Print(t.Out, "no columns")
}

// shareableSchema returns a table's schema as it may go into a job, and says what that leaves out.
func shareableSchema(
	ctx context.Context, t *cli.Terminal, h localnode.Data, whole *schemas.Schema,
) (*schemas.Schema, error) {
	shared, err := h.SchemaToShare(ctx)
	if err != nil {
		return nil, err
	}
	if left := countListedValues(whole) - countListedValues(shared); left > 0 {
		fmt.Fprintf(t.Err, "note: the table also has %s that came with rows; --all shows them\n",
			format.Count(left, "rare or personal value"))
	}
	if shared.Grow && countListedValues(shared) > 0 {
		fmt.Fprintln(t.Err, "note: in a job, every value listed here reaches all nodes and "+
			"coordinators; check that none is personal")
	}
	return shared, nil
}

// countListedValues counts the categories and listed ids of a schema.
func countListedValues(s *schemas.Schema) (n int) {
	for i := range s.Columns {
		n += len(s.Columns[i].Categories)
	}
	return n
}
