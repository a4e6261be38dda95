// Package tableimport brings a file of rows and its schema into a table of the node on this
// machine, for choir data import, choir up and choir join.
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
	"choir.example/internal/data/importlog"
	"choir.example/internal/data/readers"
	"choir.example/internal/data/schemas"
	"choir.example/internal/usererr"
	"choir.example/model/data"
	"choir.example/node"
	"choir.example/node/store"
)

// Command is `choir data import`.
type Command struct {
	localnode.Flag
	cli.OutputFlag
	File   string `arg:"" help:"File of rows, folder of Parquet parts or of images, or an IDX file of images with --labels. - is standard input." type:"path"`
	Format string `help:"Format of the file: idx, csv, jsonl or text. Default: idx with --labels, otherwise detected, as Parquet and .xlsx always are." enum:"idx,csv,jsonl,text," default:""`
	Schema string `help:"The schema: what the columns mean, in YAML or JSON. It names the table, and makes a new one." placeholder:"FILE" type:"path"`
	TableFlag
	Part   string `help:"Put all rows into one part: train, validation or held. Default: divide them." enum:"train,validation,held," default:""`
	Shares string `help:"Percentages of rows for train/validation/held. Default: 80/20/0." placeholder:"N/N/N"`
	Labels string `help:"idx: the file of labels. FILE is then the file of images." placeholder:"FILE" type:"path"`
	rowsfile.Flags
	rowsfile.BadRowsFlag

	AllowOverlap bool `help:"Import a file that repeats earlier rows without a key, although the node has a privacy policy."`
	DryRun       bool `help:"Show what the import would do, or why it would be refused, and change nothing."`

	RefuseOverlap bool `kong:"-"` // also without a privacy policy

	Filter *readers.Filter `kong:"-"` // selects the rows to import; nil for all

	combined *shopsfile.File // set if the file may have the rows of several shops
}

// Help is the text of --help.
func (Command) Help() string {
	return `Imports all rows or none: a bad row is an error that names its line and column. An empty field is
a missing value.

A schema with grow: true, as drafts have it, takes new categories and wider ranges, and the result
names them. It leaves out further columns and rows without an outcome; optional columns may be absent.

If the schema has a key, rows that the table has are skipped, and changed ones are replaced. Without
a key all rows count: only the same file is skipped, and an overlap gives a warning. See docs/how-to/keys.md.

Formats: csv has a header; jsonl has a JSON object in each line; text has a label, a tab and a
text in each line; idx is the format of MNIST. Parquet and .xlsx are known by their content.
docs/reference/schema.md says which schema each format needs.

A text is stored as hashed numbers. If its column has keep: true or an encoder, the node stores the
text itself, and choir data show prints it.

PNG and JPEG files come in a folder with a subfolder for each class, or in a file of rows whose
column image has their paths. The schema gives their size, such as image: [224, 224, 3].

The rows go to the table that --table or the schema names. With both, the schema takes the
table's name: a new draft then only adds its categories, ranges and aliases to the table's schema.

Text from a pipe must end with a line break, so that an export that was cut off is refused.

The command works while the node runs. Without --config it uses the node that enrolled first with
this context, and prints its name. In the folder of choir up it uses the shop that --node or else
the file's name gives. Without --table and --schema, that shop's sheet and skip_bad in shops.yaml
are the defaults. After choir try --nodes-by, a file with that column gives each shop its rows, or
only the shop of --node. Rows of a value that shops.yaml does not list are left out, with an error.

Example: choir data import --schema shop.yaml sessions.csv`
}

// ChooseNode takes the shop that the file is named after. If the file may have the rows of several
// shops, Run chooses them.
func (c *Command) ChooseNode(t *cli.Terminal) error {
	if c.combined = c.Combined(c.File); c.combined != nil {
		return nil
	}
	return c.chooseShop(t)
}

// chooseShop takes one shop, and from its line in shops.yaml what its table does not remember.
// as_is is not among that, because it vouches for one file.
func (c *Command) chooseShop(t *cli.Terminal) error {
	if err := c.ChooseNodeFor(t, c.File); err != nil {
		return err
	}
	shop, listed := c.Shop()
	if !listed || c.Labels != "" || c.Table != "" || c.Schema != "" {
		return nil // the file may be for another table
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
		return false, usererr.Usage("--format idx and --labels FILE go together",
			"images and labels are two files")
	case c.File == "-":
		return true, usererr.Usage("images cannot be read from standard input",
			"save them to a file first")
	case c.SkipBad != 0:
		return true, usererr.Usage("--skip-bad is for rows, not for images", "")
	case rows != rowsfile.Flags{}:
		return true, usererr.Usage("flags about rows cannot be used with images, except for --positive",
			"")
	}
	return true, nil
}

// source returns how to read the file.
func (c *Command) source() (node.Source, error) {
	src := node.Source{Name: filepath.Base(c.File), Part: node.Part(c.Part)}
	if c.File == "-" {
		src.Name = "standard input"
	}
	if c.AllowOverlap {
		src.Overlap = store.OverlapAllow
	} else if c.RefuseOverlap {
		src.Overlap = store.OverlapRefuse
	}
	idx, err := c.isIDX()
	switch {
	case err != nil:
		return src, err
	case c.Part != "" && c.Shares != "":
		return src, usererr.Usage("--part and --shares cannot be used together",
			"--part puts all rows into one part")
	case idx && c.Positive != "":
		src.Positive, err = strconv.Atoi(c.Positive)
		if err != nil || src.Positive < 1 || src.Positive > 255 {
			return src, usererr.Usage(fmt.Sprintf("--positive is %s, want a label, 1 to 255", c.Positive),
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
	if src.Shares, err = node.ParseShares(c.Shares); err != nil {
		return src, usererr.Usage("--shares: "+err.Error(), "")
	}
	return src, nil
}

// Run imports a file.
func (c *Command) Run(ctx context.Context, t *cli.Terminal) error {
	if c.combined != nil {
		return c.importCombined(ctx, t)
	}
	return c.importToNode(ctx, t)
}

func (c *Command) importToNode(ctx context.Context, t *cli.Terminal) (err error) {
	src, err := c.source()
	if err != nil {
		return err
	}
	var file io.ReadSeekCloser // nil for a folder
	if c.Labels != "" || !rowsfile.IsFolder(c.File) {
		if file, src.Size, err = rowsfile.OpenOrPipe(ctx, c.File); err != nil {
			c.recordUnreadable(ctx, t)
			return err
		}
		defer file.Close()
	}
	h, done, err := c.OpenData(ctx, t)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, done()) }()
	before, err := h.Tables(ctx)
	if err != nil {
		return err
	}
	if c.DryRun {
		h = newDryRunData(h)
	}
	table, schema, err := c.chooseTable(ctx, t, h)
	if err != nil {
		c.recordRejection(ctx, h, importlog.OtherColumns)
		return TableHint(err)
	}
	outcome := &outcomeRecorder{Data: table}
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
		fmt.Fprintf(t.Err, "table %s would be new\n", schema.Name)
	}
	return err
}

// load imports the file into a table.
func (c *Command) load(
	ctx context.Context, t *cli.Terminal, h localnode.Data, schema *schemas.Schema, file io.ReadSeeker,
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
	var got node.Imported
	if c.Labels == "" {
		got, err = h.Import(ctx, watched, src)
	} else {
		got, err = c.importIDX(ctx, h, watched, src.Size, src)
	}
	meter.Finish()
	if ctx.Err() != nil {
		return errors.New("interrupted; nothing was imported")
	}
	if err != nil {
		return importHint(cmp.Or(rowsfile.PipeError(file), err))
	}
	rowsfile.PrintSkipped(t, got.Skipped)
	if got.Skipped.NoOutcome > 0 && !schema.Keyed() {
		fmt.Fprintln(t.Err, "note: a later export with the open outcomes will also repeat the other "+
			"rows; so that they count once, give key: true to the column that identifies a row")
	}
	if got.Overlap != "" {
		fmt.Fprintln(t.Err, "warning:", got.Overlap)
	}
	return c.report(ctx, t, h, schema.Name, got)
}

// report prints the result and the node's name, because the context may name another node than the
// user thinks.
func (c *Command) report(
	ctx context.Context, t *cli.Terminal, h localnode.Data, table string, got node.Imported,
) error {
	file, err := c.ReadConfig()
	if err != nil {
		return err
	}
	if c.JSON() {
		return cli.PrintJSON(t.Out, struct {
			Node string `json:"node"`
			node.Imported
			Table  string `json:"table"`
			DryRun bool   `json:"dry_run,omitempty"`
		}{file.Name, got, table, c.DryRun})
	}
	where := "node " + file.Name
	all, _ := h.Tables(ctx) // an error here does not undo the import
	if slices.ContainsFunc(all,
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
		return usererr.Usage("--bad-rows needs a file that it can read twice",
			"save it to a file first")
	}
	bad, err := rowsfile.NewBadRows(c.BadRows)
	if err != nil {
		return err
	}
	src.CSV.Bad = bad.Of(src.Name)
	_, err = src.Format.Check(file, src.Name, schema, src.CSV)
	if err != nil {
		err = usererr.WithKind(err, node.ErrNotImported)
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
	ctx context.Context, h localnode.Data, images io.Reader, size int64, src node.Source,
) (node.Imported, error) {
	labels, _, err := rowsfile.Open(c.Labels)
	if err != nil {
		return node.Imported{}, err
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
	case errors.Is(err, node.ErrDiskFull):
		hint = "free disk space and import the file again"
	case errors.Is(err, store.ErrTooLarge):
		hint = "delete older imports with choir data delete, or use a 64-bit choir"
	case errors.Is(err, node.ErrNotStored):
		hint = "the file is fine: give the node more memory or disk space, and import the file again"
	case errors.Is(err, store.ErrOverlap):
		hint = "--allow-overlap imports the file all the same"
	case errors.Is(err, store.ErrRepeatedKey):
		hint = "a key may have several columns; see docs/how-to/keys.md"
	case hint != "":
	case errors.Is(err, node.ErrNotImported):
		hint = "is it the right file, in the right --format, for the right schema?"
	default:
		return err // not about the file's contents
	}
	return usererr.WithHint(err, "nothing was imported; "+hint)
}

// chooseTable returns the table of an import, and its schema.
func (c *Command) chooseTable(
	ctx context.Context, t *cli.Terminal, h localnode.Data,
) (localnode.Data, *schemas.Schema, error) {
	h, schema, err := c.SchemaOf(ctx, t, h, c.Schema, true)
	if err == nil && schema == nil {
		err = usererr.Usage("the store has no schema yet",
			"say what the columns mean with --schema FILE; deploy/local/shop.yaml is an example")
	}
	return h, schema, err
}
