package datacmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"strings"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/cmd/choir/internal/localnode"
	"choir.example/cmd/choir/internal/rowsfile"
	"choir.example/cmd/choir/internal/tableimport"
	"choir.example/internal/data/productfile"
	"choir.example/internal/data/validate"
	"choir.example/internal/present/format"
	"choir.example/internal/usererr"
	"choir.example/node"
	"choir.example/node/store"
)

// catalogueCommand implements `choir data catalogue`.
type catalogueCommand struct {
	localnode.Flag
	cli.OutputFlag
	File string `arg:"" optional:"" help:"A file of products: CSV, JSON, Parquet or .xlsx. Use - for standard input. Without it, the command describes the catalogue." type:"path"`
	tableimport.TableFlag
	Replace bool `help:"Remove the products and attributes that the file lacks, and stop recommending those products."`
	Clear   bool `help:"Remove all products and their availability. The list of choir data unavailable stays."`
	DryRun  bool `help:"Show the columns and what the import would do, without changing anything."`

	ID         string   `name:"id" help:"The column with the id that the table's rows use." placeholder:"COLUMN" group:"Columns:"`
	Title      string   `help:"The column with the title, or none." placeholder:"COLUMN" group:"Columns:"`
	Available  string   `help:"The column with a stock status or a quantity, or none." placeholder:"COLUMN" group:"Columns:"`
	Attributes []string `help:"The columns that requests can filter by, or none." placeholder:"COLUMN" group:"Columns:"`
	Variants   bool     `help:"Combine the rows of one id: the product has all their values, and is available if one of them is." group:"Columns:"`

	Separator string `help:"CSV field separator: a character, or tab. Default: detected." placeholder:"CHAR" group:"Data file format:"`
	Encoding  string `help:"Encoding of text that is not Unicode, such as windows-1252 or gbk." placeholder:"NAME" group:"Data file format:"`
	Sheet     string `help:"The sheet to read from an .xlsx file. Required if several sheets contain data." placeholder:"NAME" group:"Data file format:"`
	SkipBad   int    `help:"Skip up to N bad rows. If there are more, the command fails." placeholder:"N" group:"Data validation:"`
	AsIs      bool   `help:"Accept the file despite validation warnings, such as a row that looks like a total." group:"Data validation:"`
}

// Help returns the detailed text for --help.
func (catalogueCommand) Help() string {
	return `A catalogue gives the items of a table a title, attributes such as a brand, and
availability. Requests can then filter by the attributes, and get the titles. It stays on the node.

The command guesses the columns and shows them. It remembers those that you name. The import is
atomic, and applies to the next request. A row replaces the product's values in the file's columns,
and keeps its others. See docs/how-to/catalogue.md.

In a directory of choir up, --node selects the shop; by default, the file's name does.

Example: choir data catalogue products.csv --id sku --replace`
}

// ChooseNode selects the shop. A change has no default, because shops differ in their stock.
func (c *catalogueCommand) ChooseNode(t *cli.Terminal) error {
	switch {
	case c.File != "":
		return c.ChooseNodeFor(t, c.File)
	case c.Clear:
		return c.Flag.ChooseNode(t)
	}
	return c.ChooseFirst(t)
}

// Run describes, fills or clears a table's catalogue.
func (c *catalogueCommand) Run(ctx context.Context, t *cli.Terminal) (err error) {
	o, err := c.options()
	if err != nil {
		return err
	}
	h, done, err := c.OpenData(ctx, t)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, done()) }()
	h = h.Table(localnode.ResolveTable(ctx, h, c.Table))
	var result store.CatalogueImport
	switch {
	case c.Clear:
		result, err = h.ClearCatalogue(ctx)
	case c.File != "":
		result, err = c.importFile(ctx, h, o)
	default:
		return catalogueHint(c.describe(ctx, t, h))
	}
	if err != nil {
		return catalogueHint(err)
	}
	if result.Rows > 0 && result.Unmatched {
		fmt.Fprintf(t.Err, "choir: warning: the table has none of the ids in column %s; if its "+
			"rows use other ids, name their column with --id\n", format.OneLine(result.Columns.ID))
	}
	if c.JSON() {
		return cli.PrintJSON(t.Out, result)
	}
	return c.print(t.Out, result)
}

func (c *catalogueCommand) options() (o productfile.Options, err error) {
	flags := rowsfile.Flags{Separator: c.Separator, Encoding: c.Encoding, Sheet: c.Sheet,
		SkipBad: c.SkipBad, AsIs: c.AsIs}
	describesFile := flags != rowsfile.Flags{} || c.ID+c.Title+c.Available != "" ||
		c.Attributes != nil || c.Replace || c.Variants || c.DryRun
	switch {
	case c.Clear && (c.File != "" || describesFile):
		return o, usererr.Usage("--clear cannot be combined with a file or its flags",
			"to keep only a file's products, use --replace")
	case c.File == "" && describesFile:
		return o, usererr.Usage("flags for reading a file were given, but no file was named",
			"pass the file: choir data catalogue FILE")
	}
	o = productfile.Options{Name: filepath.Base(c.File), Replace: c.Replace, Variants: c.Variants,
		DryRun: c.DryRun, Columns: productfile.Columns{ID: c.ID, Title: c.Title,
			Available: c.Available, Attributes: c.Attributes}}
	if c.File == "-" {
		o.Name = "standard input"
	}
	o.Format, o.CSV, err = flags.ReadOptions("")
	return o, err
}

func (c *catalogueCommand) importFile(
	ctx context.Context, h *node.Controller, o productfile.Options,
) (store.CatalogueImport, error) {
	file, _, err := rowsfile.OpenOrPipe(ctx, c.File)
	if err != nil {
		return store.CatalogueImport{}, err
	}
	defer file.Close()
	done, err := h.ImportCatalogue(ctx, file, o)
	if err != nil {
		err = cmp.Or(rowsfile.PipeError(file), err)
	}
	return done, err
}

func (c *catalogueCommand) describe(
	ctx context.Context, t *cli.Terminal, h *node.Controller,
) error {
	sum, err := h.Catalogue(ctx)
	if err != nil {
		return err
	}
	if c.JSON() {
		return cli.PrintJSON(t.Out, sum)
	}
	_, err = fmt.Fprintf(t.Out, "%s, %s\nattributes: %s\n", format.Count(sum.Items, "product"),
		format.Count(sum.Unavailable, "unavailable item"), columnList(sum.Attributes...))
	return err
}

func (c *catalogueCommand) print(w io.Writer, done store.CatalogueImport) error {
	if !c.Clear {
		columns := done.Columns
		fmt.Fprintf(w, "id:         %s\ntitle:      %s\navailable:  %s\nattributes: %s\n",
			columnList(columns.ID), columnList(columns.Title), columnList(columns.Available),
			columnList(columns.Attributes...))
		if columns.Published != nil {
			fmt.Fprintf(w, "published:  %s\n", columnList(columns.Published...))
		}
		if columns.Ignored != nil {
			fmt.Fprintf(w, "ignored:    %s\n", columnList(columns.Ignored...))
		}
	}
	line := fmt.Sprintf("%s added, %d updated, %d removed", format.Count(done.Added, "product"),
		done.Updated, done.Removed)
	if done.Skipped > 0 {
		line += "; " + format.Count(done.Skipped, "bad row") + " skipped"
	}
	if c.DryRun {
		line += " (dry run; nothing was changed)"
	}
	_, err := fmt.Fprintln(w, line)
	return err
}

func columnList(names ...string) string {
	return cmp.Or(format.OneLine(strings.Join(names, ", ")), "(none)")
}

func catalogueHint(err error) error {
	switch {
	case err == nil:
		return nil
	case errors.Is(err, productfile.ErrColumns):
		return usererr.WithHint(err,
			"name the columns with --id, --title, --available or --attributes")
	case errors.Is(err, store.ErrRepeatedID):
		return usererr.WithHint(err, "name the column of unique ids with --id; if the rows are "+
			"variants of one product, add --variants")
	case errors.Is(err, validate.ErrEncoding):
		return usererr.WithHint(err, "name the encoding, as in --encoding windows-1252")
	case errors.As(err, new(*validate.BadRow)):
		return usererr.WithHint(err, "correct the row, name another column, or add --skip-bad N")
	case errors.Is(err, store.ErrNoSchema):
		return usererr.WithHint(err, "a catalogue belongs to a table of purchases or events; "+
			"import those first, or run choir data schema FILE")
	}
	return tableimport.TableHint(err)
}
