package main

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
	"choir.example/cmd/choir/internal/rowsfile"
	"choir.example/internal/errkind"
	"choir.example/model/data"
	"choir.example/node"
	"choir.example/node/store"
)

// dataCommand is `choir data`.
type dataCommand struct {
	Import   dataImport   `cmd:"" help:"Import a file of rows into the node's private store."`
	List     dataList     `cmd:"" help:"List tables and their imports."`
	Delete   dataDelete   `cmd:"" help:"Delete an import and destroy its key."`
	Drop     dataDrop     `cmd:"" help:"Drop a table and destroy its keys."`
	Show     dataShow     `cmd:"" help:"Show what the node holds about a customer."`
	Erase    dataErase    `cmd:"" help:"Erase a customer from all tables."`
	Lift     dataLift     `cmd:"" help:"Take rows of an erased customer again."`
	Expire   dataExpire   `cmd:"" help:"Show expired rows that wait, or destroy them now."`
	Schema   dataSchema   `cmd:"" help:"Show, set or draft the schema of the rows."`
	Generate dataGenerate `cmd:"" help:"Generate data to try things out."`
	Backup   dataBackup   `cmd:"" help:"Back up the store to an encrypted file."`
	Restore  dataRestore  `cmd:"" help:"Restore the tables of a backup."`
}

// dataImport is `choir data import`.
type dataImport struct {
	nodeFlag
	cli.OutputFlag
	File   string `arg:"" help:"File of rows, folder of images, or an IDX file of images with --labels. - is standard input." type:"path"`
	Format string `help:"Format of the file: idx, csv, jsonl or text. Default: idx with --labels, otherwise detected, as Parquet and .xlsx always are." enum:"idx,csv,jsonl,text," default:""`
	Schema string `help:"The schema: what the columns mean, in YAML or JSON. It names the table, and makes a new one." placeholder:"FILE" type:"path"`
	tableFlag
	Part   string `help:"Put all rows into one part: train, validation or held. Default: divide them." enum:"train,validation,held," default:""`
	Shares string `help:"Percentages of rows for train/validation/held. Default: 80/20/0." placeholder:"N/N/N"`
	Labels string `help:"idx: the file of labels. FILE is then the file of images." placeholder:"FILE" type:"path"`
	rowsfile.Flags
	rowsfile.BadRowsFlag

	AllowOverlap bool `help:"Import a file that repeats earlier rows without a key, although the node has a privacy policy."`
}

// Help is the text of --help.
func (dataImport) Help() string {
	return `Imports all rows or none: a bad row is an error that names its line and column. An empty field is
a missing value.

If the schema has a key, rows that the table has are skipped, and changed ones are replaced. Without
a key all rows count: only the same file is skipped, and an overlap gives a warning. See docs/how-to/keys.md.

Formats: csv has a header; jsonl has a JSON object in each line; text has a label, a tab and a
text in each line; idx is the format of MNIST. Texts are stored only as hashed numbers.
Parquet and .xlsx are known by their content. docs/reference/schema.md says which schema each format needs.

PNG and JPEG files come in a folder with a subfolder for each class, or in a file of rows whose
column image has their paths. The schema gives their size, such as image: [224, 224, 3].

The rows go to the table that --table or the schema names. With both, the schema takes the
table's name: a new draft then only adds its categories and ranges to the table's schema.

Text from a pipe must end with a line break, so that an export that was cut off is refused.

The command works while the node runs. Without --config it uses the node that enrolled first with
this context, and prints its name.

Example: choir data import --schema shop.yaml sessions.csv`
}

// idx reports whether the file is one of images.
func (c *dataImport) idx() (bool, error) {
	rows := c.Flags
	rows.Positive = ""
	switch {
	case c.Labels == "" && c.Format != "idx":
		return false, nil
	case c.Labels == "" || c.Format != "" && c.Format != "idx":
		return false, cli.Usage("--format idx and --labels FILE go together",
			"images and labels are two files")
	case c.File == "-":
		return true, cli.Usage("images cannot be read from standard input", "save them to a file first")
	case c.SkipBad != 0:
		return true, cli.Usage("--skip-bad is for rows, not for images", "")
	case rows != rowsfile.Flags{}:
		return true, cli.Usage("flags about rows cannot be used with images, except for --positive", "")
	}
	return true, nil
}

// source returns how to read the file.
func (c *dataImport) source() (node.Source, error) {
	src := node.Source{Name: filepath.Base(c.File), Part: node.Part(c.Part)}
	if c.File == "-" {
		src.Name = "standard input"
	}
	if c.AllowOverlap {
		src.Overlap = store.OverlapAllow
	}
	idx, err := c.idx()
	switch {
	case err != nil:
		return src, err
	case c.Part != "" && c.Shares != "":
		return src, cli.Usage("--part and --shares cannot be used together",
			"--part puts all rows into one part")
	case idx && c.Positive != "":
		src.Positive, err = strconv.Atoi(c.Positive)
		if err != nil || src.Positive < 1 || src.Positive > 255 {
			return src, cli.Usage(fmt.Sprintf("--positive is %s, want a label, 1 to 255", c.Positive), "")
		}
	case !idx:
		src.Format, src.CSV, err = c.How(c.Format)
	}
	if c.Labels != "" {
		src.Labels = filepath.Base(c.Labels)
	}
	if err != nil || c.Shares == "" {
		return src, err
	}
	if src.Shares, err = node.ParseShares(c.Shares); err != nil {
		return src, cli.Usage("--shares: "+err.Error(), "")
	}
	return src, nil
}

// Run imports a file.
func (c *dataImport) Run(ctx context.Context, t *cli.Terminal) (err error) {
	src, err := c.source()
	if err != nil {
		return err
	}
	var file io.ReadSeekCloser // nil for a folder
	if c.Labels != "" || !rowsfile.IsFolder(c.File) {
		if file, src.Size, err = rowsfile.OpenOrPipe(ctx, c.File); err != nil {
			return err
		}
		defer file.Close()
	}
	h, done, err := c.open(ctx, t)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, done()) }()
	before, err := h.Tables(ctx)
	if err != nil {
		return err
	}
	h, schema, err := c.choose(ctx, t, h)
	if err != nil {
		return tableHint(err)
	}
	if file == nil || schema.ImageInput() != "" && c.Labels == "" && src.Size > 0 && c.File != "-" {
		err = c.loadImages(ctx, t, h, schema, src)
	} else {
		err = c.load(ctx, t, h, schema, file, src)
	}
	endTable(ctx, t, h, schema.Name, before, err != nil)
	return err
}

// load imports the file into a table.
func (c *dataImport) load(
	ctx context.Context, t *cli.Terminal, h nodeData, schema *data.Schema, file io.ReadSeeker,
	src node.Source,
) (err error) {
	if c.BadRows != "" {
		if err := c.listBad(t, file, schema, src); err != nil {
			return importHint(err)
		}
	}
	shown := cli.NewMeter(t.Err, "importing "+src.Name)
	watched := watchFile(file, src.Size, shown)
	var got node.Imported
	if c.Labels == "" {
		got, err = h.Import(ctx, watched, src)
	} else {
		got, err = c.importIDX(ctx, h, watched, src.Size, src)
	}
	shown.Finish()
	if ctx.Err() != nil {
		return errors.New("interrupted; nothing was imported")
	}
	if err != nil {
		return importHint(cmp.Or(rowsfile.PipeError(file), err))
	}
	rowsfile.PrintSkipped(t, got.Skipped)
	if got.Overlap != "" {
		fmt.Fprintln(t.Err, "warning:", got.Overlap)
	}
	return c.report(ctx, t, h, schema.Name, got)
}

// report prints the result and the node's name, because the context may name another node than the
// user thinks.
func (c *dataImport) report(
	ctx context.Context, t *cli.Terminal, h nodeData, table string, got node.Imported,
) error {
	file, err := c.file()
	if err != nil {
		return err
	}
	if c.JSON() {
		return cli.PrintJSON(t.Out, struct {
			Node string `json:"node"`
			node.Imported
			Table string `json:"table"`
		}{file.Name, got, table})
	}
	where := "node " + file.Name
	all, _ := h.Tables(ctx) // the rows are in, whether this fails or not
	if slices.ContainsFunc(all,
		func(t store.Table) bool { return t.Name != table && rowsIn(t) > 0 }) {
		where += ", table " + table
	}
	_, err = fmt.Fprintf(t.Out, "%s: %s\n", where, got)
	return err
}

// listBad reads the file before the import and lists its bad rows. It returns an error if there are
// too many.
func (c *dataImport) listBad(
	t *cli.Terminal, file io.ReadSeeker, schema *data.Schema, src node.Source,
) error {
	if _, err := file.Seek(0, io.SeekStart); err != nil {
		return cli.Usage("--bad-rows needs a file that it can read twice",
			"save it to a file first")
	}
	bad, err := rowsfile.NewBadRows(c.BadRows)
	if err != nil {
		return err
	}
	src.CSV.Bad = bad.Of(src.Name)
	_, err = src.Format.Check(file, src.Name, schema, src.CSV)
	if err != nil {
		err = errkind.Of(err, node.ErrNotImported)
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

func (c *dataImport) importIDX(
	ctx context.Context, h nodeData, images io.Reader, size int64, src node.Source,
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
	cure := rowsfile.Hint(err)
	switch {
	case errors.As(err, new(*cli.Hinted)):
		return err
	case errors.Is(err, node.ErrDiskFull):
		cure = "free disk space and import the file again"
	case errors.Is(err, store.ErrTooLarge):
		cure = "delete older imports with choir data delete, or use a 64-bit choir"
	case errors.Is(err, node.ErrNotStored):
		cure = "the file is fine: give the node more memory or disk space, and import the file again"
	case errors.Is(err, store.ErrOverlap):
		cure = "--allow-overlap imports the file all the same"
	case errors.Is(err, store.ErrRepeatedKey):
		cure = "a key may have several columns; see docs/how-to/keys.md"
	case cure != "":
	case errors.Is(err, node.ErrNotImported):
		cure = "is it the right file, in the right --format, for the right schema?"
	default:
		return err // not about the file's contents
	}
	return cli.WithHint(err, "nothing was imported; "+cure)
}

// watchedFile reports to a meter how much of a file was read. The file is not embedded, because
// io.Copy would then use its WriteTo and bypass Read.
type watchedFile struct {
	file  io.ReadSeeker
	shown *cli.Meter
	size  uint64
	done  uint64
}

// watchFile returns a reader that shows on a meter how much of the file was read. The size of a
// pipe is 0.
func watchFile(file io.ReadSeeker, size int64, shown *cli.Meter) io.ReadSeeker {
	return &watchedFile{file: file, shown: shown, size: uint64(size)}
}

func (w *watchedFile) Read(b []byte) (int, error) {
	n, err := w.file.Read(b)
	w.done += uint64(n)
	if w.size == 0 { // a pipe
		w.shown.Bytes(w.done, 0)
	} else {
		w.shown.Bytes(min(w.done, w.size), w.size)
	}
	return n, err
}

func (w *watchedFile) Seek(offset int64, whence int) (int64, error) {
	at, err := w.file.Seek(offset, whence)
	w.done = uint64(max(at, 0))
	return at, err
}

// dataDelete is `choir data delete`.
type dataDelete struct {
	nodeFlag
	cli.OutputFlag
	ID  string `arg:"" help:"The import's id, from choir data list."`
	Yes bool   `help:"Do not ask for confirmation."`
	tableFlag
}

// Help is the text of --help.
func (dataDelete) Help() string {
	return `Destroys the key of the rows, so that nobody can read what is left of them on the disk or in a
copy of it. Backups that were written before still hold the rows.

Example: choir data delete 3f9a01bc --yes`
}

// Run deletes an import.
func (c *dataDelete) Run(ctx context.Context, t *cli.Terminal) (err error) {
	if err := cli.Confirm(t, c.Yes, "delete import "+c.ID+" and destroy its key?"); err != nil {
		return err
	}
	h, done, err := c.open(ctx, t)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, done()) }()
	gone, err := h.table(cmp.Or(c.Table, tableOfImport(ctx, h, c.ID))).Delete(ctx, c.ID)
	if errors.Is(err, store.ErrWhichTable) {
		return tableHint(err)
	} else if err != nil {
		return cli.WithHint(err, "choir data list shows the imports")
	}
	if c.JSON() {
		return cli.PrintJSON(t.Out, gone)
	}
	_, err = fmt.Fprintf(t.Out, "import %s is deleted: %d rows of %s\n", gone.ID, gone.Rows, gone.File)
	return err
}

// dataSchema is `choir data schema`.
type dataSchema struct {
	nodeFlag
	cli.OutputFlag
	File string `arg:"" optional:"" help:"Set this schema, in YAML or JSON. If its table holds rows, it may only add to the old one." type:"path"`
	tableFlag
	Draft  string `help:"Print a draft schema for this file of rows: CSV, JSON lines, Parquet or .xlsx. It needs no node." placeholder:"FILE" type:"path"`
	Format string `help:"Format of the file for --draft: csv or jsonl. Default: detected." enum:"csv,jsonl," default:""`

	Label   string `help:"For --draft: the column to predict. Default: guessed." placeholder:"COLUMN"`
	NodesBy string `help:"For --draft: a column that only says which node holds the row. The schema ignores it." placeholder:"COLUMN"`
	rowsfile.Flags
}

// Help is the text of --help.
func (dataSchema) Help() string {
	return `--draft reads a file as choir data import does, with the same flags, and prints a schema that its
rows fit. Comments mark what only you can decide. FILE sets the schema of the table with its
name, or makes that table. While a table holds rows, a new schema may only add categories, ids, a key
or an owner, and widen ranges. --table gives the schema another name.

Example: choir data schema --draft visits.csv --label bought > visits.yaml`
}

// Run shows, sets or drafts a schema.
func (c *dataSchema) Run(ctx context.Context, t *cli.Terminal) (err error) {
	switch {
	case c.Draft != "" && (c.File != "" || c.JSON()):
		return cli.Usage("--draft prints a schema in YAML and cannot be used with FILE or -o json",
			"choir data schema --draft "+filepath.Base(c.Draft)+" > schema.yaml")
	case c.Draft != "" && c.Table != "":
		return cli.Usage("--draft needs no node, and cannot be used with --table",
			"give --table to choir data import")
	case rowsfile.IsFolder(c.Draft):
		text, err := rowsfile.DraftFolder(c.Draft, cmp.Or(c.Label, "class"))
		if err == nil {
			_, err = t.Out.Write(text)
		}
		return err
	case c.Draft != "":
		d, err := rowsfile.Draft(t, c.Draft, c.Format, &c.Flags,
			data.DraftOptions{Label: c.Label, NodesBy: c.NodesBy})
		if err == nil {
			_, err = t.Out.Write(d.Text)
		}
		return err
	case c.Format != "" || c.Label != "" || c.NodesBy != "" || c.Flags != rowsfile.Flags{}:
		return cli.Usage("flags about rows need --draft", "")
	}
	h, done, err := c.open(ctx, t)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, done()) }()
	_, schema, err := c.schemaOf(ctx, t, h, c.File, false)
	if err != nil {
		return tableHint(err)
	}
	if schema == nil {
		return cli.WithHint(errors.New("the store has no schema yet"),
			"choir data schema FILE sets one; so does choir data import --schema FILE")
	}
	if c.JSON() {
		return cli.PrintJSON(t.Out, schema)
	}
	fmt.Fprintf(t.Out, "schema %s: a row is a %s; %s is predicted; digest %x\n", schema.Name,
		schema.Unit, schema.Label, schema.Digest())
	tab := cli.NewTable("COLUMN", "KIND", "VALUES", "REQUIRED")
	pixels := schema.Image != nil &&
		!slices.ContainsFunc(schema.Columns, func(c data.Column) bool { return c.Kind == data.Image })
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
