// Package trycmd is `choir try`: its flags, and the files that it writes. Package tryout trains and
// compares the models.
package trycmd

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/cmd/choir/internal/rowsfile"
	"choir.example/cmd/choir/internal/shopsfile"
	"choir.example/cmd/choir/internal/tryout"
	"choir.example/internal/format"
	"choir.example/model/data"
)

// Command is `choir try`.
type Command struct {
	cli.OutputFlag
	File    string `arg:"" help:"File of rows: CSV, JSON lines, Parquet or .xlsx, with or without gzip; or a folder of Parquet parts." type:"path"`
	Label   string `help:"The column to predict. Default: the draft's guess." placeholder:"COLUMN"`
	NodesBy string `help:"The column that says which node holds a row, such as the shop. Default: 10 nodes at random." placeholder:"COLUMN"`
	Out     string `help:"Write the files into DIR. Default: the file's name with -try." placeholder:"DIR"`
	Force   bool   `help:"Write over the files of an earlier try."`
	Schema  string `help:"Use this schema instead of drafting one, such as a corrected draft." placeholder:"FILE" type:"path"`
	Seed    uint64 `help:"Random seed, which also divides the rows." placeholder:"N"`
	Format  string `help:"Format of the file: csv, jsonl or text. Default: detected, as Parquet and .xlsx always are." enum:"csv,jsonl,text," default:""`
	rowsfile.Flags
}

// Help is the text of --help.
func (Command) Help() string {
	return `Drafts a schema for the file, and simulates a federation with each model that suits it. Each model
is shown beside every node alone, all rows pooled, and the trivial answer. Nothing leaves this
machine.

It writes three files: schema.yaml, whose comments you should read; job.yaml, which trains the best
model on real nodes; and report.html, a page with curves. docs/tutorials/try.md explains the figures and the
keys of -o json.

Example: choir try orders.csv --label returned --nodes-by shop`
}

// The files that choir try writes.
const (
	trySchema = rowsfile.SchemaFile
	tryJob    = "job.yaml"
	tryPage   = "report.html"
)

// Run tries the file.
func (c *Command) Run(ctx context.Context, t *cli.Terminal) error {
	out := rowsfile.NewOutput(c.File, c.Out, "-try", c.Force)
	for _, file := range []string{tryJob, tryPage} {
		if err := cli.CheckNew(out.Path(file), c.Force); err != nil {
			return err
		}
	}
	read, err := out.WriteSchema(t, rowsfile.SchemaSource{File: c.File, Format: c.Format,
		Flags: &c.Flags, Schema: c.Schema,
		Draft: data.DraftOptions{Label: c.Label, NodesBy: c.NodesBy, Assume: true}})
	if err != nil {
		return err
	}
	r, err := c.compare(ctx, t, out, read)
	if err != nil {
		return err
	}
	var page bytes.Buffer
	if err := cmp.Or(r.WritePage(&page), out.Write(tryJob, r.JobFile(trySchema))); err != nil {
		return err
	}
	if err := out.Write(tryPage, page.Bytes()); err != nil {
		return err
	}
	return c.print(t, out, r, read)
}

// compare trains the models, and shows the progress.
func (c *Command) compare(
	ctx context.Context, t *cli.Terminal, out rowsfile.Output, read data.Options,
) (*tryout.Result, error) {
	schema, err := rowsfile.ReadSchema(out.Path(trySchema))
	if err != nil {
		return nil, err
	}
	cfg := tryout.Config{Shops: []shopsfile.Shop{{File: c.File, Read: read}}, Schema: schema,
		NodesBy: c.NodesBy, Seed: c.Seed}
	if c.Schema != "" { // otherwise the draft has said the same
		cfg.Skipped = func(s data.Skipped) { rowsfile.PrintSkipped(t, s) }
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
	if cure := rowsfile.Hint(err); cure != "" {
		return nil, cli.WithHint(err, cure)
	}
	return r, err
}

// print shows the result, and the commands that come next.
func (c *Command) print(
	t *cli.Terminal, out rowsfile.Output, r *tryout.Result, read data.Options,
) error {
	schema, job := out.Path(trySchema), out.Path(tryJob)
	page := out.Path(tryPage)
	if c.JSON() {
		return cli.PrintJSON(t.Out, struct {
			*tryout.Result
			Verdict string       `json:"verdict"`
			Read    data.Options `json:"read"`
			Schema  string       `json:"schema"`
			Job     string       `json:"job"`
			Report  string       `json:"report"`
		}{r, r.Verdict(), read, schema, job, page})
	}
	if err := r.Print(t.Out); err != nil {
		return err
	}
	_, err := fmt.Fprintf(t.Out, "\npage: %s\nread the comments in %s; then, in a federation:\n"+
		"  choir data import --schema %s%s FILE    # on each node\n  choir job submit %s\n",
		page, schema, cli.ShellWord(schema), rowsfile.FlagsOf(read), cli.ShellWord(job))
	return err
}
