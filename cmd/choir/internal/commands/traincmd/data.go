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
	"choir.example/internal/data/schemas"
	"choir.example/internal/data/validate"
	"choir.example/internal/usererr"
	"choir.example/internal/workflow/central"
	"choir.example/model"
)

// checkData refuses flags that do not apply to the kind of data.
func (c *Command) checkData() error {
	public := central.IsPublic(c.Data)
	downloaded := public && c.Data != "shoppers"
	switch {
	case !public && c.Schema == "":
		return usererr.Usage(fmt.Sprintf("--data %s needs --schema FILE", c.Data),
			"it is not a public data set, so it must be a file of rows")
	case !downloaded && c.From != "":
		return usererr.Usage(
			"--from is for mnist, fashion-mnist, banking77, tinyshakespeare and online-retail", "")
	case c.Length > 0 &&
		!slices.Contains([]string{"banking77", "tinyshakespeare", "online-retail"}, c.Data):
		return usererr.Usage(fmt.Sprintf(
			"--length cannot be used with %s, whose examples have a fixed length", c.Data), "")
	case downloaded && c.inputs() != "":
		return usererr.Usage(
			"--inputs is for shoppers or a file of rows, and so is --model trees", "")
	case public && c.Schema != "":
		return usererr.Usage("--schema is for a file of rows", "")
	case public && c.Test != "":
		return usererr.Usage(
			fmt.Sprintf("--test is for a file of rows; %s has examples to test with", c.Data), "")
	case public && (c.Format != "" || c.BadRows != "" || c.Flags != rowsfile.Flags{}):
		return usererr.Usage("--format and the flags about rows are for a file of rows", "")
	case downloaded && c.From == "":
		return usererr.Usage(fmt.Sprintf("--data %s needs --from DIR", c.Data),
			"DIR holds the published files; choir does not download them")
	}
	return nil
}

func (c *Command) inputs() string {
	if c.Model == model.TreesName {
		return schemas.InputsBins
	}
	return c.Inputs
}

// load returns the data set and the encoders of its schema. It prints which rows were skipped.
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
	for _, skipped := range r.skipped { // also if loading failed because too few rows were left
		rowsfile.PrintSkipped(t, skipped)
	}
	if err == nil && r.bad != nil && r.bad.Rows > 0 {
		fmt.Fprintln(t.Err, r.bad)
	}
	return d, r.encoders, err
}

// rowReader reads the files of --data and --test.
type rowReader struct {
	flags    *Command
	encoders encoderloader.Files
	skipped  []validate.Skipped // by file
	bad      *rowsfile.BadRows  // nil without --bad-rows
}

// read reads both files, and encodes their texts.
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
			err = fmt.Errorf("%s: there are no rows to test with", c.Test)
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
	how.SetsZone = true // as in a table's first import
	if r.bad != nil {
		how.Bad = r.bad.Of(path)
	}
	skipped, err := format.Read(f, path, schema, how, func(_ int, row schemas.Row) error {
		rows = append(rows, row)
		return nil
	})
	if err != nil {
		return nil, err
	}
	r.skipped = append(r.skipped, skipped)
	return rows, nil
}
