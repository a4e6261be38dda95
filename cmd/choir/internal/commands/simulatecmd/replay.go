package simulatecmd

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"path/filepath"
	"strings"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/cmd/choir/internal/jobfile"
	"choir.example/cmd/choir/internal/rowsfile"
	"choir.example/cmd/choir/internal/workflow/replay"
	"choir.example/internal/data/dialects"
	"choir.example/internal/data/infer"
	"choir.example/internal/data/schemas"
	"choir.example/internal/job"
	"choir.example/internal/platform/memory"
	"choir.example/internal/usererr"
)

// replayCommand implements `choir simulate replay`.
type replayCommand struct {
	cli.OutputFlag
	File     string `arg:"" help:"Data file: CSV, JSON lines, Parquet or .xlsx, optionally gzipped; or a directory of Parquet files." type:"path"`
	Label    string `help:"The column to predict. Default: inferred from the file." placeholder:"COLUMN"`
	Every    string `help:"Length of a period, such as 1d, 7d, month or year, or a number if the time column is numeric. Default: 1d, or 1 for a numeric column. The default is increased if it would give more than 400 periods." placeholder:"LENGTH" group:"Periods:"`
	From     string `help:"The first period to evaluate, such as 2026-03-01 or 1996. Default: the period after the first fifth of the rows." placeholder:"WHEN" group:"Periods:"`
	Feedback bool   `help:"After a period is evaluated, send its outcomes to the nodes as feedback on their predictions, instead of importing its rows." group:"Periods:"`
	Nodes    *int   `help:"Number of nodes. Default: 4, or one for each value of --nodes-by. A forecast has at most one for each series." placeholder:"N" group:"Federation:"`
	NodesBy  string `help:"The column that assigns each row to a node, such as the shop. Default: rows are assigned at random, keeping customers and series together." placeholder:"COLUMN" group:"Federation:"`
	Model    string `help:"Model to train with default settings: network, trees, or counts (for recommenders). Default: the basket recommender for a purchase log, trees for a forecast, and otherwise network." enum:"network,trees,counts," default:""`
	Job      string `help:"Train with this job file instead of --model. The job runs after each period, regardless of its 'every' setting." placeholder:"FILE" type:"path"`
	Schema   string `help:"Use this schema. Default: the schema of --job, or a draft as in choir try, with the values and ranges of the first model's rows." placeholder:"FILE" type:"path"`
	Seed     uint64 `help:"Random seed for assigning rows to nodes and for training." placeholder:"N"`
	Out      string `help:"Write the output files to DIR. Default: the data file's name followed by -replay." placeholder:"DIR"`
	Force    bool   `help:"Overwrite the files of an earlier replay."`
	Verbose  bool   `help:"Print the logs of nodes and coordinators."`
	rowsfile.DraftFlags
	Format string `help:"File format: csv or jsonl. Default: detected automatically. Parquet and .xlsx are always detected." enum:"csv,jsonl," default:"" group:"Data file format:"`
	rowsfile.Flags

	Open         []string `help:"A file of open rows, which reveals inputs that are known only after the outcome, as in choir try. Can be repeated." placeholder:"FILE" type:"path" sep:"none"`
	Coordinators int      `help:"Number of coordinators, 1 to 7. One is the fastest." default:"1" group:"Federation:"`
}

// Help returns the detailed text for --help.
func (replayCommand) Help() string {
	return `Backtests a recurring job on historical data. The command splits a file of dated rows into periods
and replays them through real nodes and coordinators, in simulated time. For each period, it
evaluates the nodes' predictions, adds the period's rows to the nodes, and runs the job again.
Nothing leaves this machine.

It writes schema.yaml, job.yaml (unless you pass --job) and report.html, which plots the metrics
over time. docs/how-to/compare.md explains the metrics and the keys of -o json.

Example: choir simulate replay orders.csv --label returned --every 7d --model trees`
}

// Names of the files that a replay writes in addition to the schema.
const (
	replayJob  = "job.yaml"
	replayPage = "report.html"
)

// Run replays the file.
func (c *replayCommand) Run(ctx context.Context, t *cli.Terminal) (err error) {
	switch {
	case c.Job != "" && c.Model != "":
		return usererr.Usage("--job and --model cannot be combined", "use only one of them")
	case c.Nodes != nil && (*c.Nodes < 2 || *c.Nodes > replay.MaxNodes):
		return usererr.Usage(
			fmt.Sprintf("--nodes is %d; expected 2 to %d", *c.Nodes, replay.MaxNodes), "")
	case c.Coordinators < 1 || c.Coordinators > 7:
		return usererr.Usage(fmt.Sprintf("--coordinators is %d; expected 1 to 7", c.Coordinators), "")
	}
	out := rowsfile.NewOutput(c.File, c.Out, "-replay", c.Force)
	if err := cli.CheckOverwrite(out.Path(replayPage), c.Force); err != nil {
		return err
	}
	undo := out.Rollback(rowsfile.SchemaFile, replayJob)
	defer func() {
		// If the replay failed, remove the schema and job files that it created. The next attempt
		// may infer a different schema.
		if err != nil {
			undo()
		}
	}()
	file, err := c.read(t, out)
	if err != nil {
		return err
	}
	request, err := c.job(t, out)
	if err != nil {
		return err
	}
	// Each collection scans the heaps of all nodes and coordinators, so collect less often.
	memory.AllowGarbage(128 << 20)
	r, err := c.play(ctx, t, file, request)
	if err != nil {
		return err
	}
	for _, failure := range r.Failures() {
		fmt.Fprintln(t.Err, "warning:", failure)
	}
	var page bytes.Buffer
	if err := r.WriteHTML(&page); err != nil {
		return err
	}
	if err := out.Write(replayPage, page.Bytes()); err != nil {
		return err
	}
	if c.JSON() {
		return cli.PrintJSON(t.Out, struct {
			*replay.Result
			Schema string `json:"schema"`
			Report string `json:"report"`
		}{r, out.Path(rowsfile.SchemaFile), out.Path(replayPage)})
	}
	if err := printReplay(t.Out, r); err != nil {
		return err
	}
	_, err = fmt.Fprintf(t.Out, "report: %s\n", out.Path(replayPage))
	return err
}

// read writes the schema to the output directory and uses it to read the data file.
func (c *replayCommand) read(t *cli.Terminal, out rowsfile.Output) (_ *replay.File, err error) {
	if c.Schema == "" && c.Job != "" {
		if c.Schema, err = jobfile.SchemaOf(c.Job); err != nil {
			return nil, err
		}
		// A private job refuses most histories, so the draft adds one only on request.
		if c.Schema == "" && c.History == nil && c.Horizon == "" && jobfile.IsPrivate(c.Job) {
			c.History = []string{infer.None}
		}
	}
	source := replay.Source{Name: filepath.Base(c.File), Time: c.Time, Every: c.Every, From: c.From,
		NodesBy: c.NodesBy, Seed: c.Seed}
	if c.Nodes != nil {
		source.Nodes = *c.Nodes
	}
	source.Read, err = out.WriteSchema(t, rowsfile.SchemaSource{File: c.File, Format: c.Format,
		Flags: &c.Flags, Schema: c.Schema, DraftFlags: c.DraftFlags, Dated: true, Open: c.Open,
		Draft: infer.DraftOptions{Label: c.Label, NodesBy: c.NodesBy, Assume: true},
		Restrict: func(d *infer.Draft, read dialects.Options) error {
			return c.hideFuture(d, read, source)
		}})
	if err != nil {
		return nil, err
	}
	if source.Schema, err = rowsfile.ReadTableSchema(out.Path(rowsfile.SchemaFile)); err != nil {
		return nil, err
	}
	file, err := c.readRows(source)
	if err != nil {
		return nil, err
	}
	// Print the warnings about skipped rows only with --schema. Without that flag, schema inference
	// has already printed them.
	if c.Schema != "" {
		rowsfile.PrintSkipped(t, file.Skipped)
	}
	if c.Feedback && source.Schema.Problem() == schemas.Totals {
		fmt.Fprintln(t.Err, "note: --feedback has no effect, because totals come from imported lines")
	}
	if file.Undated > 0 {
		fmt.Fprintf(t.Err, "warning: rows skipped because they have no time value: %d\n", file.Undated)
	}
	return file, nil
}

func (c *replayCommand) readRows(source replay.Source) (*replay.File, error) {
	rows, err := rowsfile.OpenTable(c.File)
	if err != nil {
		return nil, err
	}
	defer rows.Close()
	source.File = rows
	file, err := replay.Read(source)
	if err != nil {
		return nil, rowsfile.WithHint(err)
	}
	return file, nil
}

// hideFuture removes from a draft the values and ranges that the first model's rows do not have.
func (c *replayCommand) hideFuture(
	d *infer.Draft, read dialects.Options, source replay.Source,
) error {
	source.Schema = d.Schema
	source.Read = read
	file, err := c.readRows(source)
	if err != nil {
		return err
	}
	for _, column := range file.HideFuture(d.Schema) {
		d.Notes[column] = strings.TrimPrefix(
			d.Notes[column]+"; omits values that occur only after the first model's rows", "; ")
	}
	return nil
}

// job loads the job file given by --job. Without that flag, it writes and loads a default job file.
func (c *replayCommand) job(
	t *cli.Terminal, out rowsfile.Output,
) (*jobfile.Submission, error) {
	if c.Job == "" {
		text := "name: replay\nschema: " + rowsfile.SchemaFile + "\nevery: 24h\n"
		schema, err := rowsfile.ReadTableSchema(out.Path(rowsfile.SchemaFile))
		switch {
		case err != nil:
			return nil, err
		case c.Model == "network" && schema.Problem().UsesLog():
			text += "recommend: neural\n"
		case c.Model == "trees", c.Model == "" && schema.Problem().IsForecast():
			text += "architecture: {name: trees}\n"
		case c.Model == "counts":
			text += "recommend: counts\n"
		}
		if err := out.WriteIfChanged(replayJob, []byte(text)); err != nil {
			return nil, err
		}
	}
	s, err := jobfile.Read(cmp.Or(c.Job, out.Path(replayJob)), jobfile.Overrides{
		Schema: absolute(out.Path(rowsfile.SchemaFile)),
		Adapt: func(d *job.Description) {
			replay.AdaptJob(d)
			d.Seed = cmp.Or(c.Seed, d.Seed)
		}}, t.Err)
	if err != nil {
		return nil, err
	}
	if s.Model != nil {
		return nil, usererr.WithHint(errors.New("a replay cannot start from a model file"),
			"use a job with a built-in architecture")
	}
	return s, nil
}

// absolute makes path absolute, so that it is not resolved relative to the job file. It returns
// path unchanged if that fails.
func absolute(path string) string {
	whole, err := filepath.Abs(path)
	if err != nil {
		return path
	}
	return whole
}

// play runs the replay and shows its progress.
func (c *replayCommand) play(
	ctx context.Context, t *cli.Terminal, file *replay.File, request *jobfile.Submission,
) (*replay.Result, error) {
	meter, done := cli.NewMeter(t.Err, "replay"), 0
	cfg := replay.Config{Job: request.SubmitJobRequest, Encoders: request.Encoders.Bytes,
		Feedback: c.Feedback, Coordinators: c.Coordinators}
	cfg.Progress = func(p *replay.Period) {
		done++
		meter.Count(int64(done), int64(file.ScoredPeriods()), "periods, up to "+p.Name)
	}
	if c.Verbose {
		cfg.Log = slog.New(slog.NewTextHandler(t.Err, nil))
	}
	r, err := replay.Run(ctx, file, cfg)
	meter.Finish()
	switch {
	case ctx.Err() != nil:
		return nil, errors.New("interrupted")
	case errors.Is(err, replay.ErrNoRelease):
		return nil, usererr.WithHint(err,
			"use a later --from so that the job starts with more rows, or set --nodes to the number that "+
				"the job needs")
	}
	return r, err
}

// printReplay prints the summary of a replay, with a table of the metrics for the whole replayed
// time span.
func printReplay(w io.Writer, r *replay.Result) error {
	fmt.Fprintf(w, "%s\n\n", r.Summary())
	head := []string{"PREDICTIONS"}
	for _, title := range r.MetricTitles() {
		head = append(head, strings.ToUpper(title))
	}
	table := cli.NewTable(head...)
	for _, line := range r.MetricRows() {
		var cells []any
		for _, text := range line {
			cells = append(cells, text)
		}
		table.Add(cells...)
	}
	if err := table.Print(w, ""); err != nil {
		return err
	}
	if coverage := r.Coverage(); coverage != "" {
		fmt.Fprintf(w, "\n%s\n", coverage)
	}
	fmt.Fprintf(w, "\n%s\n", r.Verdict())
	if warning := r.CalibrationWarning(); warning != "" {
		fmt.Fprintf(w, "\n%s\n", warning)
	}
	_, err := fmt.Fprintf(w, "\n%s\n", strings.TrimSpace(r.UnscoredNote()+"\n"+r.JobSummary()))
	return err
}
