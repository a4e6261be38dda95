// Package tableimport imports a data file and its schema into a table of the node on this machine.
// Command implements choir data import, and is also used by choir up and choir join.
package tableimport

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"slices"
	"strconv"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/cmd/choir/internal/localnode"
	"choir.example/cmd/choir/internal/rowsfile"
	"choir.example/cmd/choir/internal/shopsfile"
	"choir.example/internal/data/dialects"
	"choir.example/internal/data/importlog"
	"choir.example/internal/data/readers"
	"choir.example/internal/data/schemas"
	"choir.example/internal/usererr"
	"choir.example/model/data"
	"choir.example/node"
	"choir.example/node/store"
)

// Command implements choir data import.
type Command struct {
	localnode.Flag
	cli.OutputFlag
	File   string `arg:"" help:"A data file, a directory of Parquet parts or images, or an IDX image file (with --labels). Use - for standard input." type:"path"`
	Schema string `help:"Schema file (YAML or JSON) that describes the columns. The schema's name selects the table, which is created if it does not exist." placeholder:"FILE" type:"path"`
	TableFlag
	AllTables bool `help:"Import the file into every table whose columns it has, such as one table for each label."`

	Part   string `help:"Put all rows into one split: train, validation or held. Default: divide the rows according to --shares." enum:"train,validation,held," default:"" group:"Splits:"`
	Shares string `help:"Percentages of rows for train/validation/held. Default: 80/20/0, or 80/10/10 with testSplit." placeholder:"N/N/N" group:"Splits:"`
	Format string `help:"File format: idx, csv, jsonl or text. Default: idx with --labels, otherwise detected. Parquet and .xlsx are always detected." enum:"idx,csv,jsonl,text," default:"" group:"Data file format:"`
	Labels string `help:"The IDX file of labels. FILE is then the IDX file of images." placeholder:"FILE" type:"path" group:"Data file format:"`
	rowsfile.Flags
	rowsfile.BadRowsFlag
	SourceFlags

	DryRun bool `help:"Show what the import would do, or why it would be rejected, without changing anything."`

	// PositiveTable, if set, is the only matching table to which the Positive option applies.
	PositiveTable string `kong:"-"`

	Filter *readers.Filter `kong:"-"` // selects the rows to import; nil imports all rows

	combined *shopsfile.File // set if the file may have the rows of several shops
	// likelyTables holds the tables that the file seems to be meant for, if no flag names one. They
	// record a rejection.
	likelyTables []string
	preview      *store.Imported // if not nil, receives the result
}

// Help returns the detailed help text.
func (Command) Help() string {
	return `The import is atomic: either all rows are imported or none. A bad row causes an error that gives its
line and column. An empty field is a missing value.

If the schema has grow: true, as drafted schemas do, the table accepts new categories and wider
ranges, and the result lists them. Extra columns and rows without an outcome are then skipped, and
optional columns may be missing. With labelDelay, rows are stored until their outcome is known; see
docs/how-to/order-exports.md.

Exports may overlap. A file adds new records and updates those that it repeats. A record is the rows
with one key; else those with one order number and day; else those of one day. A file is refused if
it lacks stored rows of its period and --exports was never given, if it looks like another till's,
or if it is older and would undo changes. See docs/how-to/keys.md.

Formats: csv has a header line; jsonl has one JSON object per line; text has a label, a tab and a
text on each line; idx is the format of MNIST. Parquet and .xlsx files are detected from their
content. docs/reference/schema.md describes the schema that each format needs.

Text is stored as hashed numbers. If a column has keep: true or an encoder, the node stores the
text itself, and choir data show prints it.

To import PNG and JPEG images, pass a directory with one subdirectory per class, or a data file with
the paths in a column named image. The schema sets the image size, such as image: [224, 224, 3].

The rows go to the table that --table or the schema names. If both are given, --table takes
precedence, and a newly drafted schema only adds its categories, ranges and aliases to the table's
schema. Text from a pipe must end with a line break, so that a truncated export is rejected.

With neither, the rows go to the table whose columns the file has. If several tables match, choose
one with --table, or pass --all-tables. Each table then accepts or rejects the file on its own, and
-o json prints one object per table.

The command also works while the node is running. Without --config, it uses the first node that
enrolled with this context, and prints the node's name.

In a directory of choir up, --node selects the shop; by default, the file's name does. Without
--table and --schema, the shop's sheet and skip_bad settings in shops.yaml are the defaults. After
choir try --nodes-by, a file with that column is divided among the shops; with --node, only that
shop's rows are imported. Rows whose value is not listed in shops.yaml are skipped, with an error.

Example: choir data import --schema shop.yaml sessions.csv`
}

// ChooseNode selects the node of the shop that the file is named after. If the file may contain the
// rows of several shops, it selects nothing, and [Command.Run] chooses the nodes later.
func (c *Command) ChooseNode(t *cli.Terminal) error {
	if c.combined = c.Combined(c.File); c.combined != nil {
		return nil
	}
	return c.chooseShop(t)
}

// chooseShop selects the one shop that receives the file. A table does not remember the options
// --sheet, --skip-bad and --format, so their defaults are taken from the shop's entry in
// shops.yaml. The entry's `as_is` option is not used, because it skips data validation and is meant
// for one particular file.
func (c *Command) chooseShop(t *cli.Terminal) error {
	if err := c.ChooseNodeFor(t, c.File); err != nil {
		return err
	}
	shop, listed := c.Shop()
	if !listed || c.Labels != "" || c.Table != "" || c.Schema != "" {
		// Do not apply options from shops.yaml. Either the shop is not listed there, or the flags
		// suggest that the file is for a different table.
		return nil
	}
	c.Sheet, c.SkipBad = cmp.Or(c.Sheet, shop.Read.Sheet), cmp.Or(c.SkipBad, shop.Read.SkipBad)
	if filepath.Ext(c.File) == filepath.Ext(shop.File) {
		c.Format = cmp.Or(c.Format, shop.Read.Format)
	}
	return nil
}

// isIDX reports whether the flags describe an IDX file of images.
func (c *Command) isIDX() (bool, error) {
	rows := c.Flags
	rows.Positive = ""
	switch {
	case c.Labels == "" && c.Format != "idx":
		return false, nil
	case c.Labels == "" || c.Format != "" && c.Format != "idx":
		return false, usererr.Usage("--format idx and --labels FILE must be used together",
			"in the IDX format, images and labels are separate files")
	case c.File == "-":
		return true, usererr.Usage("images cannot be read from standard input",
			"save them to a file first")
	case c.SkipBad != 0:
		return true, usererr.Usage("--skip-bad cannot be used with IDX images", "")
	case rows != rowsfile.Flags{}:
		return true, usererr.Usage("format options other than --positive cannot be used with IDX images",
			"")
	}
	return true, nil
}

// source returns the options for reading the file.
func (c *Command) source() (node.Source, error) {
	src := node.Source{Name: filepath.Base(c.File), Part: store.Part(c.Part)}
	if c.File == "-" {
		src.Name = "standard input"
	}
	if err := c.applyTo(&src); err != nil {
		return src, err
	}
	idx, err := c.isIDX()
	switch {
	case err != nil:
		return src, err
	case c.AllTables && c.Table+c.Schema != "":
		return src, usererr.Usage("--all-tables cannot be used with --table or --schema", "")
	case c.Part != "" && c.Shares != "":
		return src, usererr.Usage("--part and --shares cannot be used together",
			"--part puts all rows into one split; omit one of the two flags")
	case idx && c.Positive != "":
		src.Positive, err = strconv.Atoi(c.Positive)
		if err != nil || src.Positive < 1 || src.Positive > 255 {
			return src, usererr.Usage(fmt.Sprintf("--positive is %s; expected a label from 1 to 255",
				c.Positive),
				"")
		}
	case !idx:
		var format readers.Format
		format, src.CSV, err = c.ReadOptions(c.Format)
		src.Format, src.CSV.Filter = data.Format(format), c.Filter
	}
	if c.Labels != "" {
		src.Labels = filepath.Base(c.Labels)
	}
	if err != nil || c.Shares == "" {
		return src, err
	}
	if src.Shares, err = store.ParseShares(c.Shares); err != nil {
		return src, usererr.Usage("--shares: "+err.Error(), "")
	}
	return src, nil
}

// Run imports a file.
func (c *Command) Run(ctx context.Context, t *cli.Terminal) error {
	if c.combined != nil || c.Filter == nil && c.nodeFilter() != nil {
		return c.importCombined(ctx, t)
	}
	return c.importToNode(ctx, t)
}

// Preview returns what importing the file into one table would do. It stores and prints nothing.
func (c Command) Preview(ctx context.Context) (store.Imported, error) {
	c.DryRun = true
	c.preview = new(store.Imported)
	err := c.importToNode(ctx, &cli.Terminal{Out: io.Discard, Err: io.Discard})
	return *c.preview, err
}

func (c *Command) importToNode(ctx context.Context, t *cli.Terminal) (err error) {
	src, err := c.source()
	if err != nil {
		return err
	}
	file, err := c.open(ctx, &src)
	if err != nil {
		c.recordUnreadable(ctx, t)
		return err
	} else if file != nil {
		defer file.Close()
	}
	h, done, err := c.OpenData(ctx, t)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, done()) }()
	c.Table = localnode.ResolveTable(ctx, h, c.Table)
	before, err := h.Tables(ctx)
	if err != nil {
		return err
	}
	if c.needsMatching(before) {
		return c.importMatching(ctx, t, target{Controller: h}, before, file, src)
	}
	return c.importToTable(ctx, t, target{Controller: h}, before, file, src)
}

// open opens the file and sets its size in src. It returns nil for a directory.
func (c *Command) open(ctx context.Context, src *node.Source) (file io.ReadSeekCloser, err error) {
	if c.Labels != "" || !rowsfile.IsFolder(c.File) {
		file, src.Size, err = rowsfile.OpenOrPipe(ctx, c.File)
	}
	return file, err
}

// importToTable imports the file into the table that the flags select. `before` lists the node's
// tables.
func (c *Command) importToTable(
	ctx context.Context, t *cli.Terminal, h target, before []store.Table,
	file io.ReadSeeker, src node.Source,
) error {
	if c.PositiveTable != "" && c.Table != "" && c.Table != c.PositiveTable {
		src.CSV.Positive = ""
	}
	if c.DryRun {
		h = h.dryRun()
	}
	table, schema, err := c.chooseTable(ctx, t, h)
	if err != nil {
		c.recordRejection(ctx, h, importlog.OtherColumns)
		return TableHint(err)
	}
	outcome := &outcomeRecorder{loader: table}
	if file == nil || schema.ImageInput() != "" && c.Labels == "" && src.Size > 0 && c.File != "-" {
		err = c.loadImages(ctx, t, outcome, schema, src)
	} else {
		err = c.load(ctx, t, outcome, schema, file, src)
	}
	if err != nil && !outcome.decided {
		c.recordRejection(ctx, h, importlog.KindOf(err))
	}
	if !c.DryRun {
		reportNewTable(ctx, t, table, schema.Name, before, err != nil)
	} else if err == nil && !hasTable(before, schema.Name) {
		fmt.Fprintf(t.Err, "table %s would be created\n", schema.Name)
	}
	return err
}

// A loader stores files in a table.
type loader interface {
	Tables(ctx context.Context) ([]store.Table, error)
	SetDialect(ctx context.Context, d dialects.Dialect) error
	Import(ctx context.Context, file io.Reader, src node.Source) (store.Imported, error)
	ImportIDX(ctx context.Context, images io.Reader, length int64, labels io.Reader,
		src node.Source) (store.Imported, error)
}

// load imports the file into a table.
func (c *Command) load(
	ctx context.Context, t *cli.Terminal, h loader, schema *schemas.Schema, file io.ReadSeeker,
	src node.Source,
) (err error) {
	if c.BadRows != "" {
		as, err := withStoredDialect(ctx, h, schema.Name, src)
		if err != nil {
			return err
		}
		if err := c.listBadRows(t, file, schema, as); err != nil {
			return importHint(err)
		}
	}
	meter := cli.NewMeter(t.Err, "importing "+src.Name)
	watched := cli.WithProgress(file, src.Size, meter)
	var got store.Imported
	if c.Labels == "" {
		got, err = h.Import(ctx, watched, src)
	} else {
		got, err = c.importIDX(ctx, h, watched, src.Size, src)
	}
	meter.Finish()
	if ctx.Err() != nil {
		return errors.New("interrupted; nothing was imported")
	}
	if IsConflict(err) {
		return usererr.WithHint(err, "nothing was imported; "+c.conflictHint(err, schema))
	} else if err != nil {
		return importHint(cmp.Or(rowsfile.PipeError(file), err))
	}
	rowsfile.PrintSkipped(t, got.Skipped)
	if c.preview != nil {
		*c.preview = got
	}
	return c.report(ctx, t, h, schema.Name, got)
}

// report prints the result of the import. It includes the node's name, because the context may
// select a different node than the user expects.
func (c *Command) report(
	ctx context.Context, t *cli.Terminal, h loader, table string, got store.Imported,
) error {
	file, err := c.ReadConfig()
	if err != nil {
		return err
	}
	if c.JSON() {
		return cli.PrintJSON(t.Out, struct {
			Node string `json:"node"`
			store.Imported
			Table  string `json:"table"`
			DryRun bool   `json:"dry_run,omitempty"`
		}{file.Name, got, table, c.DryRun})
	}
	where := "node " + file.Name
	// The tables are listed only to improve the message. An error is ignored, because the import
	// has already succeeded.
	all, _ := h.Tables(ctx)
	if c.likelyTables != nil || slices.ContainsFunc(all,
		func(t store.Table) bool { return t.Name != table && CountRows(t) > 0 }) {
		where += ", table " + table
	}
	if c.DryRun {
		where += ", dry run (nothing is stored)"
	}
	_, err = fmt.Fprintf(t.Out, "%s: %s\n", where, got)
	return err
}

// listBadRows reads the file before the import and lists its bad rows. It returns an error if there
// are too many.
func (c *Command) listBadRows(
	t *cli.Terminal, file io.ReadSeeker, schema *schemas.Schema, src node.Source,
) error {
	if _, err := file.Seek(0, io.SeekStart); err != nil {
		return usererr.Usage("--bad-rows reads the input twice, so it cannot be used with a pipe",
			"save the input to a file first")
	}
	bad, err := rowsfile.NewBadRows(c.BadRows)
	if err != nil {
		return err
	}
	src.CSV.Bad = bad.Of(src.Name)
	_, err = src.Format.Check(file, src.Name, schema, src.CSV)
	if err != nil {
		err = usererr.WithKind(err, store.ErrNotImported)
	}
	if err = bad.Close(err); err != nil {
		return err
	}
	if bad.Rows > 0 {
		fmt.Fprintln(t.Err, bad)
	}
	_, err = file.Seek(0, io.SeekStart)
	return err
}

func (c *Command) importIDX(
	ctx context.Context, h loader, images io.Reader, size int64, src node.Source,
) (store.Imported, error) {
	labels, _, err := rowsfile.Open(c.Labels)
	if err != nil {
		return store.Imported{}, err
	}
	defer labels.Close()
	return h.ImportIDX(ctx, images, size, labels, src)
}

// importHint adds a hint to an error about a file.
func importHint(err error) error {
	hint := rowsfile.Hint(err)
	switch {
	case errors.As(err, new(*usererr.Hinted)):
		return err
	case errors.Is(err, store.ErrWhichTable):
		return TableHint(err)
	case errors.Is(err, store.ErrDiskFull):
		hint = "free disk space and import the file again"
	case errors.Is(err, store.ErrTooLarge):
		hint = "delete older imports with choir data delete, or use a 64-bit build of choir"
	case errors.Is(err, store.ErrNotStored):
		hint = "the file is valid, but the node needs more memory or disk space; provide it and import " +
			"the file again"
	case errors.Is(err, store.ErrOverlap):
		hint = "give the table a key; see docs/how-to/keys.md"
	case errors.Is(err, store.ErrRepeatedKey):
		hint = "if no single column is unique, use a key of several columns; see docs/how-to/keys.md"
	case hint != "":
	case errors.Is(err, store.ErrNotImported):
		hint = "check that the file, --format and the schema match"
	default:
		return err // the error is not about the file's contents
	}
	return usererr.WithHint(err, "nothing was imported; "+hint)
}

// chooseTable returns the table to import into, and its schema.
func (c *Command) chooseTable(
	ctx context.Context, t *cli.Terminal, h target,
) (target, *schemas.Schema, error) {
	c.imports = true
	h, schema, err := c.schemaOf(ctx, t, h, c.Schema, true)
	if err == nil && schema == nil {
		err = usererr.Usage("the node has no schema yet",
			"describe the columns with --schema FILE; see deploy/local/shop.yaml for an example")
	}
	return h, schema, err
}
