package traincmd

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/cmd/choir/internal/encoderloader"
	"choir.example/cmd/choir/internal/modelfile"
	"choir.example/cmd/choir/internal/rowsfile"
	"choir.example/cmd/choir/internal/workflow/central"
	"choir.example/internal/data/datasets"
	"choir.example/internal/data/readers"
	"choir.example/internal/data/schemas"
	"choir.example/internal/data/validate"
	"choir.example/internal/usererr"
	"choir.example/model"
)

// checkData rejects flags that do not apply to the kind of data set that --data selects.
func (c *Command) checkData() error {
	public := central.IsPublic(c.Data)
	downloaded := public && c.Data != "shoppers"
	switch {
	case !public && c.Schema == "":
		return usererr.Usage(fmt.Sprintf("--data %s requires --schema FILE", c.Data),
			"--data does not name a public data set, so choir reads it as a data file, which needs a schema")
	case !downloaded && c.From != "":
		return usererr.Usage(
			"--from applies only to mnist, fashion-mnist, banking77, tinyshakespeare and online-retail", "")
	case c.Length > 0 &&
		!slices.Contains([]string{"banking77", "tinyshakespeare", "online-retail"}, c.Data):
		return usererr.Usage(fmt.Sprintf(
			"--length cannot be used with %s, whose examples have a fixed length", c.Data), "")
	case downloaded && c.inputs() != "":
		return usererr.Usage(
			"--inputs and --model trees apply only to shoppers or a data file", "")
	case public && c.Schema != "":
		return usererr.Usage("--schema applies only to a data file", "")
	case public && c.Test != "":
		return usererr.Usage(
			fmt.Sprintf("--test applies only to a data file; %s has its own test split", c.Data), "")
	case public && (c.Format != "" || c.BadRows != "" || c.Flags != rowsfile.Flags{}):
		return usererr.Usage("--format, --bad-rows and the format options apply only to a data file", "")
	case downloaded && c.From == "":
		return usererr.Usage(fmt.Sprintf("--data %s requires --from DIR", c.Data),
			"download the data set's files into DIR; choir does not download them")
	}
	return nil
}

func (c *Command) inputs() string {
	if c.Model == model.TreesName {
		return schemas.InputsTailBins
	}
	return c.Inputs
}

// load returns the data set and the text encoders that its schema uses. It prints which rows were
// skipped.
func (c *Command) load(
	ctx context.Context, t *cli.Terminal, a central.Architecture,
) (d *central.Dataset, _ encoderloader.Files, err error) {
	source := central.Source{Name: c.Data, Dir: c.From, Inputs: c.inputs(), Length: c.Length,
		Seed: c.Seed, Architecture: a}
	r := &rowReader{flags: c}
	if !central.IsPublic(c.Data) {
		source.Rows, err = r.read(ctx, t)
		err = usererr.FileError("data", err)
	}
	if err == nil {
		d, err = central.Load(source)
	}
	// Print the skipped rows even if loading failed, because they may be the reason why too few
	// rows are left.
	for _, skipped := range r.skipped {
		rowsfile.PrintSkipped(t, skipped)
	}
	if err == nil && r.bad != nil && r.bad.Rows > 0 {
		fmt.Fprintln(t.Err, r.bad)
	}
	return d, r.encoders, err
}

// rowReader reads the files given by --data and --test.
type rowReader struct {
	flags    *Command
	encoders encoderloader.Files
	history  datasets.FileHistory
	skipped  []validate.Skipped // one entry per file
	bad      *rowsfile.BadRows  // nil unless --bad-rows is set
}

// read reads the training and test files, and encodes their text columns.
func (r *rowReader) read(ctx context.Context, t *cli.Terminal) (_ *central.Rows, err error) {
	c, rows := r.flags, &central.Rows{}
	if rows.Schema, r.encoders, err = modelfile.ResolveSchema(ctx, t, c.Schema); err != nil {
		return nil, err
	}
	if c.BadRows != "" {
		if r.bad, err = rowsfile.NewBadRows(c.BadRows); err != nil {
			return nil, err
		}
	}
	rows.Train, err = r.readFile(c.Data, rows.Schema)
	if err == nil && c.Test != "" {
		rows.Test, err = r.readFile(c.Test, rows.Schema)
		if err == nil && len(rows.Test) == 0 {
			err = fmt.Errorf("%s: the test file has no rows", c.Test)
		}
	}
	if r.bad != nil {
		err = r.bad.Close(err)
	}
	if err != nil {
		return nil, rowsfile.WithHint(err)
	}
	truncated, err := r.encoders.Put(ctx, t, rows.Schema, slices.Concat(rows.Train, rows.Test))
	encoderloader.WarnTruncated(t, truncated)
	rows.Schema = rows.Schema.WithZone(cmp.Or(r.skipped[0].Zone, rows.Schema.Zone()))
	return rows, withHint(err)
}

func (r *rowReader) readFile(path string, schema *schemas.Schema) (rows []schemas.Row, err error) {
	format, how, err := r.flags.ReadOptions(r.flags.Format)
	if err != nil {
		return nil, err
	}
	f, err := how.Open(path, schema)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	// Use the file's time zone instead of the schema's. The first import into a table does the
	// same.
	how.SetsZone = true
	if r.bad != nil {
		how.Bad = r.bad.Of(path)
	}
	how = readers.ForHistory(how, schema)
	lines := datasets.ForLines(schema)
	skipped, err := format.Read(f, path, lines, how, func(_ int, row schemas.Row) error {
		rows = append(rows, row)
		return nil
	})
	if err != nil {
		return nil, err
	}
	if datasets.AreLines(schema, rows) {
		r.skipped = append(r.skipped, skipped)
		zone := cmp.Or(r.skipped[0].Zone, schema.Zone())
		rows, _, err = r.history.Sum(schema.WithZone(zone), path, rows, nil)
		return rows, err
	}
	waiting, err := r.history.Fill(schema, path, rows, nil)
	if err != nil {
		return nil, err
	}
	rows, warning, err := datasets.Mature(schema, path, rows, datasets.RowTime(schema))
	skipped.Warnings = append(skipped.Warnings, warning...)
	r.skipped = append(r.skipped, skipped)
	return slices.DeleteFunc(rows, waiting), err
}
