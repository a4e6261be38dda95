// Package trycmd is `choir try`: its flags, and the files that it writes. Package tryout trains and
// compares the models.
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
	"choir.example/cmd/choir/internal/encoderloader"
	"choir.example/cmd/choir/internal/rowsfile"
	"choir.example/cmd/choir/internal/shopsfile"
	"choir.example/cmd/choir/internal/upfolder"
	"choir.example/internal/data/infer"
	"choir.example/internal/data/schemas"
	"choir.example/internal/data/validate"
	"choir.example/internal/present/format"
	"choir.example/internal/present/names"
	"choir.example/internal/usererr"
	"choir.example/internal/workflow/tryout"
)

// Command is `choir try`.
type Command struct {
	cli.OutputFlag
	Files   []string `arg:"" name:"file" help:"A file of rows for each shop, or a folder of them: CSV, JSON lines, Parquet or .xlsx, with or without gzip. A folder of Parquet parts counts as one file." type:"path"`
	Label   string   `help:"The column to predict. Default: the draft's guess." placeholder:"COLUMN"`
	NodesBy string   `help:"For a single file: the column that says which node holds a row, such as the shop. choir up then starts these nodes, unless the column names people. Default: 10 nodes at random." placeholder:"COLUMN"`
	Owner   string   `help:"The column with the customer's id, by which choir data erase finds rows, or none. No model reads it. Default: a column that the draft recognises." placeholder:"COLUMN"`
	Out     string   `help:"Write the files into DIR. Default: the name of the file or folder with -try, or shops-try." placeholder:"DIR"`
	Force   bool     `help:"Write over the files of an earlier try."`
	Schema  string   `help:"Use this schema instead of drafting one, such as a corrected draft." placeholder:"FILE" type:"path"`
	Encoder string   `help:"A pretrained encoder for the text columns, such as sentence-transformers/all-MiniLM-L6-v2, or its folder. Default: hashed n-grams." placeholder:"NAME"`
	Seed    uint64   `help:"Random seed, which also divides the rows." placeholder:"N"`
	Format  string   `help:"Format of the files: csv, jsonl or text. Default: detected, as Parquet and .xlsx always are." enum:"csv,jsonl,text," default:""`
	rowsfile.Flags
}

// Help is the text of --help.
func (Command) Help() string {
	return `Drafts one schema for all files, and simulates a federation with each model that suits it. Each
file is a shop; the rows of a single file are dealt to nodes. Each model is shown beside every node
alone, all rows pooled, and the trivial answer. Nothing leaves this machine. Flags about rows hold
for all files; what they leave open is found for each file.

It writes a folder that choir up runs: schema.yaml, whose comments you should read; job.yaml, which
trains the best model every day; shops.yaml, with each shop's file and spelling; and report.html,
a page with curves. docs/tutorials/try.md explains the figures and the keys of -o json.

With --encoder, a pretrained model reads the texts. It is fetched once, and the result also shows
what it gains over hashed n-grams; see docs/how-to/encoder.md.

For one file of all shops: choir try orders.csv --label returned --nodes-by shop

Example: choir try north.csv south.csv west.xlsx --label returned --out chain`
}

// reportFile is the file that choir try writes beside those of package shopsfile.
const reportFile = "report.html"

// Run tries the files. It writes nothing until all has gone well.
func (c *Command) Run(ctx context.Context, t *cli.Terminal) error {
	shops, err := c.findShops(t)
	if err != nil {
		return err
	}
	out, err := c.outputFolder()
	if err != nil {
		return err
	}
	chain, err := rowsfile.DraftShared(t, shops, rowsfile.SchemaSource{Format: c.Format,
		Flags: &c.Flags, Schema: c.Schema, Owner: c.Owner, Encoder: c.Encoder, Out: out.Path(""),
		Draft: infer.DraftOptions{Label: c.Label, NodesBy: c.NodesBy, Assume: true}})
	if err != nil {
		return err
	}
	if err := out.CheckWrite(shopsfile.Schema, chain.Text); err != nil {
		return err
	}
	r, err := c.compare(ctx, t, chain, out)
	if err != nil {
		return err
	}
	if chain.PersonalNodes {
		fmt.Fprintf(t.Err, "note: column %s seems to name people, so choir up starts one node for the "+
			"whole file: %s would list the values, and the audit log keeps node names permanently. If "+
			"they are shops, see docs/how-to/combined-file.md\n", c.NodesBy, shopsfile.Name)
	} else if r.Groups != nil {
		var groups []shopsfile.Group
		for _, g := range r.Groups {
			groups = append(groups, shopsfile.Group(g))
		}
		chain.Shops = shopsfile.Split(chain.Shops[0], c.NodesBy, groups)
		printShopNames(t, chain.Shops)
	}
	if err := writeFiles(out, chain, r); err != nil {
		return err
	}
	return c.print(t, out, r, chain.Shops)
}

// findShops returns the shops of the arguments, and says what they are called.
func (c *Command) findShops(t *cli.Terminal) ([]shopsfile.Shop, error) {
	shops, skipped, err := shopsfile.Find(c.Files, c.NodesBy != "")
	if err != nil {
		return nil, err
	}
	if len(shops) > 1 && c.NodesBy != "" {
		return nil, usererr.Usage(fmt.Sprintf("--nodes-by divides one file, but there are %d",
			len(shops)),
			"leave it out, and each file is a node; or join the files into one")
	}
	for _, path := range skipped {
		fmt.Fprintf(t.Err, "note: %s is left out; if it is a shop, name it too\n",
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

// printShopNames says what the shops of a combined file are called, where that is not their value.
func printShopNames(t *cli.Terminal, shops []shopsfile.Shop) {
	if len(shops[0].Rows.Values) > 1 {
		fmt.Fprintf(t.Err, "note: values of %s share %d nodes; %s lists them\n", shops[0].Rows.Column,
			len(shops), shopsfile.Name)
		return
	}
	for _, s := range shops {
		if value := s.Rows.Values[0]; !strings.EqualFold(value, names.Display(s.Name)) {
			fmt.Fprintf(t.Err, "shop %s: the rows with %s %q\n", s.Name, s.Rows.Column, value)
		}
	}
}

// relativeToWorkDir returns a path from the working directory if it lies below that, so that files
// and output can be moved together.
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

// outputFolder returns the folder to write, or an error if files there must not be written over.
func (c *Command) outputFolder() (rowsfile.Output, error) {
	name := "shops"
	if len(c.Files) == 1 {
		name = c.Files[0]
	}
	out := rowsfile.NewOutput(name, c.Out, "-try", c.Force)
	if cli.Exists(upfolder.Folder(out.Path("")).CoordinatorConfig()) {
		return out, usererr.WithHint(fmt.Errorf("%s holds a federation, whose tables and job rest on its "+
			"files", out.Path("")), "name another folder with --out; to change this federation, "+
			"edit its files and use choir data schema FILE and choir job update")
	}
	if info, err := os.Stat(out.Path("")); err == nil && !info.IsDir() {
		return out, usererr.WithHint(fmt.Errorf("%s is a file", out.Path("")), "name a folder with --out")
	}
	for _, file := range []string{shopsfile.Job, reportFile, shopsfile.Name} {
		if err := cli.CheckOverwrite(out.Path(file), c.Force); err != nil {
			return out, err
		}
	}
	return out, nil
}

// writeFiles writes all files, or leaves no new one.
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
	job := r.BestModel.JobFile(shopsfile.ModelName(r.Label), shopsfile.Schema)
	for i, body := range [][]byte{chain.Text, job, names.ShowHTML(report.Bytes()), shops} {
		if err := out.WriteIfChanged(files[i], body); err != nil {
			undo()
			return err
		}
	}
	return nil
}

// compare trains the models, and shows the progress.
func (c *Command) compare(
	ctx context.Context, t *cli.Terminal, chain *rowsfile.SharedDraft, out rowsfile.Output,
) (*tryout.Result, error) {
	schema, files, err := encoderloader.Resolve(ctx, t, chain.Schema.WithoutKeys(), out.Path(""))
	if err != nil {
		return nil, err
	}
	cfg := tryout.Config{Schema: schema, NodesBy: c.NodesBy, Seed: c.Seed}
	for _, s := range chain.Shops {
		cfg.Files = append(cfg.Files, tryout.File{Node: s.Name, Path: s.File, Options: s.Read})
	}
	cfg.Encode = func(rows []schemas.Row) error {
		truncated, err := files.Put(ctx, t, schema, rows)
		encoderloader.WarnTruncated(t, truncated)
		return err
	}
	if c.Schema != "" { // otherwise the draft has said the same
		cfg.Skipped = func(s validate.Skipped) { rowsfile.PrintSkipped(t, s) }
	}
	meter, last := cli.NewMeter(t.Err, ""), ""
	cfg.Progress = func(model string, done, runs, round int) {
		if model != last {
			meter.Finish()
			meter, last = cli.NewMeter(t.Err, model), model
		}
		meter.Count(int64(done), int64(runs),
			"trainings; the federation has done "+format.Count(round, "round"))
	}
	r, err := tryout.Run(ctx, cfg)
	meter.Finish()
	if ctx.Err() != nil {
		return nil, errors.New("interrupted")
	}
	return r, rowsfile.WithHint(err)
}
