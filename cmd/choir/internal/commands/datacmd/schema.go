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
	"choir.example/cmd/choir/internal/shopsfile"
	"choir.example/cmd/choir/internal/tableimport"
	"choir.example/cmd/choir/internal/upfolder"
	"choir.example/internal/data/infer"
	"choir.example/internal/data/schemas"
	"choir.example/internal/data/timezone"
	"choir.example/internal/present/format"
	"choir.example/internal/present/names"
	"choir.example/internal/usererr"
	"choir.example/node"
)

// schemaCommand implements `choir data schema`.
type schemaCommand struct {
	localnode.Flag
	cli.OutputFlag
	File string `arg:"" optional:"" help:"A YAML or JSON schema to set. If the table already has rows, the new schema may only extend the old one." type:"path"`
	tableimport.TableFlag
	Accept bool   `help:"Show the table changes and new tables that the node's jobs need, and apply them after confirmation."`
	Yes    bool   `help:"For --accept, or a FILE that deletes the prediction log: do not ask for confirmation."`
	All    bool   `help:"Also show rare values and values that look like personal data. If a table sets grow: true, imports can add such values to its schema."`
	Draft  string `help:"Infer and print a draft schema for a CSV, JSON Lines, Parquet or .xlsx file, or for a directory of Parquet files or images. No node is needed." placeholder:"FILE" type:"path"`

	Interactive bool `help:"For --draft: ask for the label, the key, the customer and the inputs that can change, and print the equivalent command."`
	NoCustomers bool `help:"Declare that the table or draft describes no customers, as with daily totals. Erasures then skip the table."`

	Label   string `help:"For --draft: the column to predict. Default: inferred from the data." placeholder:"COLUMN" group:"Label and time:"`
	NodesBy string `help:"For --draft: a column that identifies each row's node. The schema ignores this column." placeholder:"COLUMN" group:"Columns:"`
	Encoder string `help:"For --draft: the name or directory of a pretrained encoder for the text columns, such as sentence-transformers/all-MiniLM-L6-v2. Default: hashed n-grams." placeholder:"NAME" group:"Columns:"`
	rowsfile.DraftFlags
	Format string `help:"Format of the --draft file: csv or jsonl. Default: detected automatically." enum:"csv,jsonl," default:"" group:"Data file format:"`
	rowsfile.Flags
}

// Help returns the detailed text for --help.
func (schemaCommand) Help() string {
	return `--draft reads a file in the same way as choir data import, with the same flags, and prints a schema
that fits its rows. A table on standard error shows each column's role; --interactive asks you.

Flags such as --key, --owner, --group, --time and --ignore override those choices. choir init merges
the drafts of several parties. A draft lists only the categories, classes and items that at least
three customers have, unless you pass --public-values COLUMN.

FILE sets the schema of the table that it names, creating the table if necessary. --table overrides
that name. Once a table has rows, a new schema may only add categories, ids, optional columns, a key
or an owner column, and widen ranges. A table with grow: true keeps the values that the new schema
omits. A table with rows also keeps its time zone; to change it, use --zone, with or without FILE.

A job never changes a table. If it needs a new column, a key or a new table, choir node status says
so, and --accept applies the change. --table limits that to one table.

Example: choir data schema --draft visits.csv --label bought > visits.yaml`
}

// ChooseNode defaults to the first shop only for showing a schema. A draft needs no node.
func (c *schemaCommand) ChooseNode(t *cli.Terminal) error {
	if c.Draft != "" {
		return nil
	}
	if c.File != "" || c.Accept || c.NoCustomers || c.Zone != "" {
		return c.Flag.ChooseNode(t)
	}
	return c.ChooseFirst(t)
}

// Run shows, sets or drafts a schema.
func (c *schemaCommand) Run(ctx context.Context, t *cli.Terminal) (err error) {
	switch {
	case c.Interactive && (c.Draft == "" || rowsfile.IsImageFolder(c.Draft)):
		return usererr.Usage("--interactive requires --draft with a file of rows", "")
	case c.NoCustomers && (c.Accept || c.File != "" || rowsfile.IsImageFolder(c.Draft)):
		return usererr.Usage("--no-customers applies to an existing table or to the draft of a file",
			"create the table first, or add noCustomers: true to its schema file")
	case c.Accept && (c.File != "" || c.Draft != "" || c.All || c.Given() ||
		c.Format+c.Label+c.NodesBy+c.Encoder != "" || c.Flags != rowsfile.Flags{}):
		return usererr.Usage("--accept gets the schema from the coordinators, so it takes no file "+
			"and no flags that describe one", "run choir data schema --accept")
	case c.Accept:
		return c.accept(ctx, t)
	case c.Yes && c.File == "":
		return usererr.Usage("--yes requires --accept or FILE", "")
	case c.Draft != "" && (c.File != "" || c.JSON()):
		return usererr.Usage("--draft prints a schema in YAML and cannot be used with FILE or -o json",
			"choir data schema --draft "+filepath.Base(c.Draft)+" > schema.yaml")
	case c.Draft != "" && c.Table != "":
		return usererr.Usage("--draft does not use a node, so it cannot be combined with --table",
			"pass --table to choir data import instead")
	case c.Encoder != "" && (c.Draft == "" || rowsfile.IsImageFolder(c.Draft)):
		return usererr.Usage("--encoder requires --draft with a file that has text columns",
			"in an existing schema file, add encoder: NAME to the text column")
	case rowsfile.IsImageFolder(c.Draft):
		return c.draftFolder(t)
	case c.Draft != "":
		return c.draftFile(ctx, t)
	case c.Format != "" || c.Label != "" || c.NodesBy != "" || c.Given() ||
		c.Flags != rowsfile.Flags{Zone: c.Zone}:
		return usererr.Usage("flags that describe a data file, such as --format and --label, "+
			"require --draft", "")
	}
	if _, err := timezone.Load(cmp.Or(c.Zone, "UTC")); err != nil {
		return usererr.Usage(fmt.Sprintf("--zone is %q, %v", c.Zone, err), "")
	}
	h, done, err := c.OpenData(ctx, t)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, done()) }()
	c.Table = localnode.ResolveTable(ctx, h, c.Table)
	c.DeleteLog = c.Yes
	h, schema, err := c.SchemaOf(ctx, t, h, c.File, false)
	if err == nil && schema != nil && c.NoCustomers {
		schema, err = tableimport.DeclareNoCustomers(ctx, h)
	}
	if err == nil && schema != nil && c.Zone != "" {
		schema, err = tableimport.SetZone(ctx, t.Err, h, c.Zone)
	}
	if err != nil {
		return tableimport.TableHint(err)
	}
	if schema == nil {
		return usererr.WithHint(errors.New("the store has no schema yet"),
			"set one with choir data schema FILE or choir data import --schema FILE")
	}
	noRows := func(func(schemas.Row)) error { return nil }
	// A stored schema has placeholders for deleted category values, and these should not be shown.
	// Calling ToShare with the same schema twice removes them and changes nothing else.
	if schema, err = infer.ToShare(schema, schema, noRows); err != nil {
		return err
	}
	if !c.All {
		if schema, err = shareableSchema(ctx, t, h, schema); err != nil {
			return usererr.WithHint(err, "add --all to show the schema without reading the table's rows")
		}
	}
	if c.JSON() {
		return cli.PrintJSON(t.Out, schema)
	}
	unit := ""
	if schema.Unit != "row" {
		unit = "each row is one " + schema.Unit + "; "
	}
	fmt.Fprintf(t.Out, "schema %s: %sthe label is %s; digest %x\n", names.Display(schema.Name),
		unit, schema.Label, schema.Digest())
	if schema.LabelDelay != "" {
		fmt.Fprintf(t.Out, "labelDelay: %s; a label counts once it is reported this long after the "+
			"row's time\n", schema.LabelDelay)
	}
	switch schema.Problem() {
	case schemas.Events:
		fmt.Fprintln(t.Out, "baskets: true; each row is an event of a visitor")
	case schemas.Baskets:
		fmt.Fprintln(t.Out, "baskets: true; the rows of one order, or of one customer and time, form "+
			"a basket")
	}
	if schema.NoCustomers {
		fmt.Fprintln(t.Out, "noCustomers: true; erasures skip this table")
	}
	if schemas.LogsPredictions(schema) {
		fmt.Fprintln(t.Out, "logPredictions: true; the node keeps each row's first prediction")
	}
	if schema.Grow {
		fmt.Fprintln(t.Out, "grow: true; the table adds new categories and widens ranges as rows are "+
			"imported")
	}
	for _, col := range schema.Columns {
		if len(col.Guests) > 0 {
			fmt.Fprintf(t.Out, "guests: %s; in column %s, these ids name no customer\n",
				schemas.QuotedList(col.Guests), col.Name)
		}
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
			continue // The pixel columns were already summarised above, in a single row for the image.
		}
		tab.Add(col.Name, col.Kind, rowsfile.ColumnValues(&col),
			map[bool]string{true: "yes", false: ""}[col.Required])
	}
	return tab.Print(t.Out, "no columns")
}

// draftFile prints the draft for a data file.
func (c *schemaCommand) draftFile(ctx context.Context, t *cli.Terminal) error {
	from := rowsfile.SchemaSource{File: c.Draft, Format: c.Format, Encoder: c.Encoder,
		Flags: &c.Flags, DraftFlags: c.DraftFlags, NoCustomers: c.NoCustomers,
		Draft: infer.DraftOptions{Label: c.Label, NodesBy: c.NodesBy}}
	if c.Interactive {
		ending, err := from.Interview(ctx, t, nil, nil)
		if err != nil {
			return err
		}
		defer fmt.Fprint(t.Err, ending)
	}
	d, err := rowsfile.Draft(t, from)
	if err == nil {
		err = d.SetEncoder(t, c.Encoder, c.Draft)
	}
	if err == nil {
		_, err = cli.Data(t.Out).Write(d.Text)
	}
	return err
}

// draftFolder prints the draft for a directory of images.
func (c *schemaCommand) draftFolder(t *cli.Terminal) error {
	label, others := cmp.Or(c.Label, "class"), c.DraftFlags
	public := slices.Equal(c.PublicValues, []string{label})
	if public {
		others.PublicValues = nil
	}
	if others.Given() {
		return usererr.Usage("a directory of images has no columns, so only --label applies to it",
			"to list all its classes, pass --public-values "+cli.ShellQuote(label))
	}
	text, err := rowsfile.DraftFolder(t, c.Draft, label, public)
	if err == nil {
		_, err = cli.Data(t.Out).Write(text)
	}
	return err
}

// shareableSchema returns a table's schema without rare and personal values, so that it can be used
// in a job. It prints a note about the omitted values.
func shareableSchema(
	ctx context.Context, t *cli.Terminal, h *node.Controller, whole *schemas.Schema,
) (*schemas.Schema, error) {
	shared, err := h.SchemaToShare(ctx)
	if err != nil {
		return nil, err
	}
	if left := countListedValues(whole) - countListedValues(shared); left > 0 {
		fmt.Fprintf(t.Err, "note: the table also has %s from imported rows; add --all to show them\n",
			format.Count(left, "rare or personal value"))
	}
	if shared.Grow && countListedValues(shared) > 0 {
		fmt.Fprintln(t.Err, "note: a job sends every value listed here to all nodes and coordinators; "+
			"check that none of them is personal data")
	}
	warnOfLocalDraft(t, whole.Name)
	return shared, nil
}

// warnOfLocalDraft warns if choir up created the table from a draft that lists rare values. The
// table cannot tell those from values that a person has declared.
func warnOfLocalDraft(t *cli.Terminal, table string) {
	folder := upfolder.Nearest()
	path := folder.Path(shopsfile.Schema)
	if s, err := rowsfile.ReadTableSchema(path); folder == "" || err != nil || s.Name != table {
		return
	}
	if err := rowsfile.CheckMayLeave(path, nil); err != nil {
		fmt.Fprintf(t.Err, "warning: do not send this schema to other parties, because %v; for them, "+
			"use --draft FILE\n", err)
	}
}

// countListedValues returns the total number of category values and ids that the schema's columns
// list.
func countListedValues(s *schemas.Schema) (n int) {
	for i := range s.Columns {
		n += len(s.Columns[i].Categories)
	}
	return n
}
