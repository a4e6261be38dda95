// Package trycmd implements the flags and output files of `choir try`, which compares federated
// training with local training on the user's own data. Package tryout trains and compares the
// models.
package trycmd

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/cmd/choir/internal/columntable"
	"choir.example/cmd/choir/internal/encoderloader"
	"choir.example/cmd/choir/internal/rowsfile"
	"choir.example/cmd/choir/internal/shopsfile"
	"choir.example/cmd/choir/internal/upfolder"
	"choir.example/cmd/choir/internal/workflow/tryout"
	"choir.example/internal/data/infer"
	"choir.example/internal/data/records"
	"choir.example/internal/data/schemas"
	"choir.example/internal/data/validate"
	"choir.example/internal/present/format"
	"choir.example/internal/present/names"
	"choir.example/internal/usererr"
)

// Command implements `choir try`.
type Command struct {
	cli.OutputFlag
	Files   []string `arg:"" name:"file" help:"One data file per shop, or a directory of such files: CSV, JSON lines, Parquet or .xlsx, optionally gzipped. A directory of Parquet parts counts as one file." type:"path"`
	Label   string   `help:"The column to predict. Default: inferred from the files." placeholder:"COLUMN"`
	NodesBy string   `help:"With a single file: the column that assigns each row to a node, such as the shop. choir up later starts these nodes too, unless the column's values identify people. Default: the file is one shop." placeholder:"COLUMN"`
	Open    []string `help:"A file of open rows, whose outcome is not known yet. Inputs that they lack or hold constant are excluded. Can be repeated. Default: the rows whose label is empty or pending." placeholder:"FILE" type:"path" sep:"none"`
	Out     string   `help:"Write the output files to DIR. Default: NAME-try for one input called NAME, and shops-try for several inputs." placeholder:"DIR"`
	Force   bool     `help:"Overwrite the files of an earlier run."`
	Schema  string   `help:"Use this schema, such as a corrected draft, instead of inferring one." placeholder:"FILE" type:"path"`
	Encoder string   `help:"Name or directory of a pretrained encoder for the text columns, such as sentence-transformers/all-MiniLM-L6-v2. Default: hashed n-grams." placeholder:"NAME"`
	Seed    uint64   `help:"Random seed for splitting the rows and for training." placeholder:"N"`

	Interactive bool `help:"Ask for the label, the key, the customer, the inputs that can change and what exports hold, and print the equivalent command. Recommended for your own files."`
	DryRun      bool `help:"Print the table of columns, and stop before training. Nothing is written."`
	rowsfile.DraftFlags
	rowsfile.ExportsFlag
	Format string `help:"Format of the files: csv, jsonl or text. Default: detected automatically. Parquet and .xlsx are always detected." enum:"csv,jsonl,text," default:"" group:"Data file format:"`
	rowsfile.Flags
}

// Help returns the detailed text for --help.
func (Command) Help() string {
	return `Shows whether federated training improves on local training for your data. Each file is treated as
the data of one shop; for a single shop, the model is compared with the baseline. The command infers
one schema for all files, prints the role of each column, and trains each suitable model. Nothing
leaves this machine. With your own files, start with --interactive.

Each federated model is compared with:

  local     a separate model for each node, trained only on that node's rows
  pooled    one model trained on all rows in one place; only for the best kind of model
  baseline  a prediction that needs no model, such as the most common class

The command writes a directory that you can run with choir up:

  schema.yaml  describes the columns; review its comments
  job.yaml     a job that trains the best model every day
  shops.yaml   each shop's file, format options and --exports
  report.html  the results, with charts

docs/reference/try.md explains the metrics and the keys of -o json.

Format options, such as --separator, apply to all files. Options that you do not set are detected
for each file.

Columns that are filled in only after the outcome make a model look better than it is. To find
them, the command compares the labelled rows with open rows: those without a label, or --open FILE.

The earlier rows of an item or a customer become inputs if the rows are time series, or if you pass
--label-delay. See --history, --horizon and docs/how-to/history.md.

With --encoder, a pretrained model encodes the text columns. It is downloaded once, and the results
also compare it with hashed n-grams; see docs/how-to/encoder.md.

If one file contains all shops: choir try orders.csv --label returned --nodes-by shop

Example: choir try north.csv south.csv west.xlsx --label returned --out chain`
}

// reportFile is the name of the HTML report. Package shopsfile names the other output files.
const reportFile = "report.html"

// Run compares the models on the given files. It writes no output files unless the comparison
// succeeds.
func (c *Command) Run(ctx context.Context, t *cli.Terminal) error {
	shops, err := c.findShops(t)
	if err != nil {
		return err
	}
	out, err := c.outputFolder()
	if err != nil {
		return err
	}
	from := c.source(t, out)
	if c.Interactive {
		ending, err := from.Interview(ctx, t, shops, &c.ExportsFlag)
		if err != nil {
			return err
		}
		defer fmt.Fprint(t.Err, ending)
	}
	return c.try(ctx, t, shops, from, out)
}

// try drafts the schema, compares the models, and writes and prints the results.
func (c *Command) try(
	ctx context.Context, t *cli.Terminal, shops []shopsfile.Shop, from rowsfile.SchemaSource,
	out rowsfile.Output,
) error {
	chain, err := rowsfile.DraftShared(t, shops, from)
	if err == nil {
		err = schemas.CheckBuiltinLabel(chain.Schema)
	}
	if err == nil && chain.Overlap != nil {
		err = rowsfile.WithHint(chain.Overlap)
	}
	if err != nil || c.DryRun {
		return err
	}
	if err := out.CheckWrite(shopsfile.Schema, chain.Text); err != nil {
		return err
	}
	r, err := c.compare(ctx, t, chain, out)
	if err != nil {
		return err
	}
	chosen := from.Schema != "" || from.History != nil || from.Horizon != "" || from.Step != ""
	if !chosen && r.History != nil && r.History.Gain.ClearlyBelow() {
		fmt.Fprintln(t.Err, "note: history makes the model worse, so the run repeats with --history none")
		from.History = []string{infer.None}
		return c.try(ctx, t, shops, from, out)
	}
	r.OpenRows, r.Columns = chain.OpenRows, chain.Columns.Cells()
	if c.Schema == "" { // whoever supplies a schema has chosen its inputs
		for _, input := range chain.Columns.Unconfirmed(from.Confirmed()) {
			r.Unconfirmed = append(r.Unconfirmed, input.Name)
		}
	}
	if err := r.CheckLeak(); err != nil {
		return err
	}
	if chain.PersonalNodes {
		fmt.Fprintf(t.Err, "note: column %s seems to identify people, so choir up will start one node "+
			"for the whole file. Otherwise, each person's identifier would appear in %s, and the audit "+
			"log would keep it permanently as a node name. If the values are shops, see "+
			"docs/how-to/up.md#use-one-file-for-all-shops\n", c.NodesBy, shopsfile.Name)
	} else if r.Groups != nil {
		var groups []shopsfile.Group
		for _, g := range r.Groups {
			groups = append(groups, shopsfile.Group(g))
		}
		chain.Shops = shopsfile.Split(chain.Shops[0], c.NodesBy, groups)
		printShopNames(t, chain.Shops)
	}
	for i := range chain.Shops {
		chain.Shops[i].Exports = records.Exports(c.Exports)
	}
	if err := writeFiles(out, chain, r); err != nil {
		return err
	}
	return c.print(t, out, r, chain.Shops)
}

// source returns the settings for drafting the schema and checking it for target leakage.
func (c *Command) source(t *cli.Terminal, out rowsfile.Output) rowsfile.SchemaSource {
	from := rowsfile.SchemaSource{Format: c.Format, Review: rowsfile.SchemaSource.CheckLeakage,
		Flags: &c.Flags, Schema: c.Schema, DraftFlags: c.DraftFlags, Encoder: c.Encoder,
		Out: out.Path(""), Draft: infer.DraftOptions{Label: c.Label, NodesBy: c.NodesBy, Assume: true}}
	for _, path := range c.Open {
		from.Open = append(from.Open, relativeToWorkDir(path))
	}
	switch {
	case c.DryRun && c.JSON():
		from.Show = func(table *columntable.Table) error { return cli.PrintJSON(t.Out, table) }
	case c.DryRun:
		from.Show = func(table *columntable.Table) error { return table.Print(t.Out) }
	}
	return from
}

// findShops returns the shops that the file arguments define, and prints their names.
func (c *Command) findShops(t *cli.Terminal) ([]shopsfile.Shop, error) {
	shops, skipped, err := shopsfile.Find(c.Files, c.NodesBy != "")
	if err != nil {
		return nil, err
	}
	if len(shops) > 1 && c.NodesBy != "" {
		return nil, usererr.Usage(fmt.Sprintf("--nodes-by requires a single file, but there are %d",
			len(shops)),
			"omit --nodes-by to make each file a node, or concatenate the files into one")
	}
	for _, path := range skipped {
		fmt.Fprintf(t.Err, "note: skipped %s; if it is a shop's file, pass it as an argument\n",
			relativeToWorkDir(path))
	}
	for i := range shops {
		shops[i].File = relativeToWorkDir(shops[i].File)
		if len(shops) > 1 {
			fmt.Fprintf(t.Err, "shop %s: %s\n", shops[i].Name, shops[i].File)
		}
	}
	return shops, nil
}

// printShopNames explains how the --nodes-by column divides a single file's rows among the shops.
// If there is one shop per column value, it also lists each shop that is not named after its value.
func printShopNames(t *cli.Terminal, shops []shopsfile.Shop) {
	if len(shops[0].Rows.Values) > 1 {
		fmt.Fprintf(t.Err, "note: the values of column %s are grouped into %d nodes; see %s\n",
			shops[0].Rows.Column,
			len(shops), shopsfile.Name)
		return
	}
	fmt.Fprintf(t.Err, "note: the audit log keeps node names permanently; if the values of column %s "+
		"identify people, rename the shops in %s before you run choir up\n", shops[0].Rows.Column,
		shopsfile.Name)
	for _, s := range shops {
		if value := s.Rows.Values[0]; !strings.EqualFold(value, names.Display(s.Name)) {
			fmt.Fprintf(t.Err, "shop %s: gets the rows where %s is %q\n", s.Name, s.Rows.Column, value)
		}
	}
}

// relativeToWorkDir makes path relative to the working directory if it is inside that directory, so
// that the input files and the output can be moved together.
func relativeToWorkDir(path string) string {
	workDir, err := os.Getwd()
	if err != nil {
		return path
	}
	if rel, err := filepath.Rel(workDir, path); err == nil && filepath.IsLocal(rel) && rel != "." {
		return rel
	}
	return path
}

// outputFolder returns the output directory. It returns an error if the directory contains files
// that must not be overwritten.
func (c *Command) outputFolder() (rowsfile.Output, error) {
	name := "shops"
	if len(c.Files) == 1 {
		name = c.Files[0]
	}
	out := rowsfile.NewOutput(name, c.Out, "-try", c.Force)
	if c.DryRun {
		return out, nil
	}
	if cli.Exists(upfolder.Folder(out.Path("")).CoordinatorConfig()) {
		return out, usererr.WithHint(fmt.Errorf("%s already contains a federation, so its files cannot "+
			"be overwritten",
			out.Path("")), "choose another directory with --out; to change the existing "+
			"federation, edit its files and run choir data schema FILE and choir job update")
	}
	if info, err := os.Stat(out.Path("")); err == nil && !info.IsDir() {
		return out, usererr.WithHint(fmt.Errorf("%s is a file, not a directory", out.Path("")),
			"choose a directory with --out")
	}
	for _, file := range []string{shopsfile.Job, reportFile, shopsfile.Name} {
		if err := cli.CheckOverwrite(out.Path(file), c.Force); err != nil {
			return out, err
		}
	}
	return out, nil
}

// writeFiles writes the output files. If a write fails, it removes the files that it created.
func writeFiles(out rowsfile.Output, chain *rowsfile.SharedDraft, r *tryout.Result) error {
	shops, err := shopsfile.Encode(out.Path(""), chain.Shops)
	if err != nil {
		return err
	}
	var report bytes.Buffer
	if err := r.WriteHTML(&report); err != nil {
		return err
	}
	files := []string{shopsfile.Schema, shopsfile.Job, reportFile, shopsfile.Name}
	undo := out.Rollback(files...)
	job := r.BestModel.JobFile(names.Display(shopsfile.ModelName(r.Label)), shopsfile.Schema)
	job = append(job, r.BacktestKey()...)
	for i, body := range [][]byte{chain.Text, job, names.ShowHTML(report.Bytes()), shops} {
		if err := out.WriteIfChanged(files[i], body); err != nil {
			undo()
			return err
		}
	}
	return nil
}

// compare trains and compares the models, and shows the progress.
func (c *Command) compare(
	ctx context.Context, t *cli.Terminal, chain *rowsfile.SharedDraft, out rowsfile.Output,
) (*tryout.Result, error) {
	schema, files, err := encoderloader.Resolve(ctx, t, chain.Trial.WithoutKeys(), out.Path(""))
	if err != nil {
		return nil, err
	}
	cfg := tryout.Config{Schema: schema, JobSchema: chain.Schema, NodesBy: c.NodesBy, Seed: c.Seed}
	for _, s := range chain.Shops {
		cfg.Files = append(cfg.Files, tryout.File{Node: s.Name, Path: s.File, Options: s.Read})
	}
	cfg.Encode = func(rows []schemas.Row) error {
		truncated, err := files.Put(ctx, t, schema, rows)
		encoderloader.WarnTruncated(t, truncated)
		return err
	}
	// Print the warnings about skipped rows only with --schema. Without that flag, schema inference
	// has already printed them.
	if c.Schema != "" {
		cfg.Skipped = func(s validate.Skipped) { rowsfile.PrintSkipped(t, s) }
	}
	meter, last := cli.NewMeter(t.Err, ""), ""
	cfg.Progress = func(model string, done, runs, round int) {
		if model != last {
			meter.Finish()
			meter, last = cli.NewMeter(t.Err, model), model
		}
		meter.Count(int64(done), int64(runs),
			"training runs; federated training has finished "+format.Count(round, "round"))
	}
	r, err := tryout.Run(ctx, cfg)
	meter.Finish()
	if ctx.Err() != nil {
		return nil, errors.New("interrupted")
	}
	return r, rowsfile.WithHint(err)
}
