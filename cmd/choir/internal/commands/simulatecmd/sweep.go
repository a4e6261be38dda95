package simulatecmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/cmd/choir/internal/experimentfile"
	"choir.example/cmd/choir/internal/workflow/sweep"
	"choir.example/internal/present/format"
	"choir.example/internal/usererr"
	"choir.example/simulate"
)

// largeSnapshots is the total size in bytes from which a sweep says how to delete its snapshots.
const largeSnapshots = 50e6

// sweepCommand implements `choir simulate sweep`.
type sweepCommand struct {
	gridFlags
	workersFlag
	cli.OutputFlag
	Fidelity string `help:"How to simulate (${enum}): math calls the algorithm directly; system runs real coordinators and nodes." enum:"math,system" default:"math"`
	Out      string `help:"Output directory for the report and for one subdirectory per run." placeholder:"DIR" type:"path" required:""`
	Shard    string `help:"Run only shard I of N. Default: the shard set by a Kubernetes Indexed Job or a Slurm array, otherwise the whole sweep." placeholder:"I/N"`
	Parallel int    `help:"Number of runs (cells) to execute at the same time; they share the workers. Default: one per worker." placeholder:"N"`
	resumeFlags
}

// Help returns the detailed text for --help.
func (sweepCommand) Help() string {
	return `Runs every combination of values with every seed. Each such run is called a cell.

After an interruption, run the same command again: finished cells are skipped and interrupted cells
resume. If their data, initial model or code have changed, the sweep lists the changed files and
runs nothing; see --allow-changed-code. Cells with invalid settings are reported before the first
cell starts. Invalid cells and cells that diverge do not stop the sweep, but the exit code is 1,
unless a simulated attack made them diverge. choir simulate report shows the results at any time.

Each cell's directory has the files of choir simulate run --out. If you repeat a sweep with more
rounds, the new cells continue from the snapshots of the shorter ones, which are kept.

To use several machines, give each one a shard of the cells, such as --shard 0/4 to 3/4. The shard
is detected automatically in Kubernetes Indexed Jobs (JOB_COMPLETION_INDEX with JOB_COMPLETIONS) and
Slurm arrays (SLURM_ARRAY_TASK_ID); deploy/kubernetes/sweep.yaml and deploy/slurm/sweep.sbatch are
ready to use. Shards may write to the same directory or to different ones, because
choir simulate report accepts any number of directories.

With -o json, the command prints one object with the keys cells, share (the cells in this shard),
done and skipped, which are counts; failed, a list of objects with cell and reason; setups and
warnings, as in choir simulate report; and report, the path of the HTML report.

Example: choir simulate sweep quick --grid local.learning_rate=0.03,0.1,0.3 --grid local.epochs=1,2 --seeds 0-2 --out rates`
}

// Run runs this machine's shard of the sweep.
func (c *sweepCommand) Run(ctx context.Context, t *cli.Terminal, version cli.Version) error {
	if c.Parallel < 0 || c.Parallel > 1024 {
		return usererr.Usage(fmt.Sprintf("--parallel is %d; expected 1 to 1024", c.Parallel), "")
	}
	if err := c.checkWorkers(c.Parallel); err != nil {
		return err
	}
	setups, sources, err := c.setups()
	if err != nil {
		return err
	}
	shard, err := c.shard()
	if err != nil {
		return err
	}
	stages, meter := cli.NewStages(t.Err, "sweep"), cli.NewMeter(t.Err, "sweep")
	defer stages.End()
	var rejected []failedCell
	loader := experimentfile.NewLoader(ctx, t)
	r, err := sweep.Run(ctx, sweep.Config{
		Setups: setups, Shard: shard.Shard, Dir: c.Out, Fidelity: simulate.Fidelity(c.Fidelity),
		Parallel: c.Parallel, Workers: c.Workers,
		Version: string(version), DropSnapshots: c.DropSnapshots,
		Loader: &loader.Loader, PackModel: loader.Attach, AllowChangedCode: c.AllowChangedCode,
		Planned: func(cells, total int) {
			if shard.Count > 1 {
				fmt.Fprintf(t.Err, "shard %s: %d of %d cells (%s)\n", shard, cells, total, shard.source)
			}
			stages.Begin("checking cells")
		},
		Checked: func(failures []sweep.Failure) {
			stages.End()
			rejected = explainFailures(failures, sources)
			printFailed(t.Err, rejected)
		},
		Note: func(text string) { fmt.Fprintln(t.Err, text) },
		Progress: func(p sweep.Progress) {
			meter.Rounds(p.SkippedRounds+1, p.FinishedRounds, p.Rounds,
				fmt.Sprintf("%d of %s", p.FinishedCells, format.Count(p.Cells, "cell")))
		},
	})
	meter.Finish()
	if r == nil {
		return err
	}
	if err != nil && ctx.Err() != nil {
		return usererr.WithHint(fmt.Errorf("interrupted; %d of %d cells are finished", len(r.Runs),
			r.Cells), "run the same command again to continue")
	}
	printSkipped(t.Err, r)
	if r.SnapshotBytes >= largeSnapshots {
		fmt.Fprintf(t.Err, "the snapshots take %s; unless you will add rounds, run the same command "+
			"with --drop-snapshots to delete them\n", format.Bytes(r.SnapshotBytes))
	}
	if err != nil {
		return err
	}
	return c.printResult(t, loader, r, rejected, explainFailures(r.Failed, sources))
}

// shard returns the shard that this machine runs, from --shard or from the scheduler's environment.
func (c *sweepCommand) shard() (shardChoice, error) {
	if c.Shard != "" {
		return parseShard(c.Shard, "--shard")
	}
	return schedulerShard(os.Getenv)
}

// printResult prints the sweep's metrics, followed by the runs that failed. `rejected` lists the
// runs that never started because their settings are invalid. The errors of those runs have already
// been printed.
func (c *sweepCommand) printResult(
	t *cli.Terminal, loader *experimentfile.Loader, r *sweep.Result, rejected, failed []failedCell,
) (err error) {
	warnings := loader.Unprinted(r.Report.Warnings())
	if c.JSON() {
		err = cli.PrintJSON(t.Out, map[string]any{
			"cells": r.Total, "share": r.Cells, "done": len(r.Runs), "skipped": r.Skipped,
			"failed": append(rejected, failed...), "setups": summarizeSetups(r.Report),
			"report": r.Page, "warnings": append([]string{}, r.Report.Warnings()...),
		})
	} else if err = printSetups(t.Out, r.Report, warnings); err == nil && r.Page != "" {
		_, err = fmt.Fprintf(t.Out, "report: %s\n", r.Page)
	}
	if err != nil {
		return err
	}
	// The warnings have named the runs that an attack ruined.
	failed = slices.DeleteFunc(failed, func(f failedCell) bool { return f.attacked })
	printFailed(t.Err, failed)
	if n := len(rejected); n > 0 && n < r.Cells {
		fmt.Fprintf(t.Err, "skipped %s because of the errors above\n", format.Count(n, "cell"))
	}
	if len(rejected)+len(failed) > 0 {
		return cli.ErrSilent
	}
	return nil
}

// printSkipped prints how many of the sweep's runs were skipped because an earlier sweep had
// finished them.
func printSkipped(w io.Writer, r *sweep.Result) {
	if r.Skipped == 0 {
		return
	}
	fmt.Fprintf(w, "skipped %d of %s: already finished", r.Skipped, format.Count(r.Cells, "cell"))
	if r.OtherVersion > 0 {
		fmt.Fprintf(w, ", %d by another version of choir", r.OtherVersion)
	}
	fmt.Fprintln(w)
}

// failedCell is the JSON form of a cell (one run of a sweep) that has no usable result.
type failedCell struct {
	Cell   string `json:"cell"`
	Reason string `json:"reason"`
	Hint   string `json:"-"` // suggested fix for the failure; may be empty

	attacked bool // see sweep.Failure
}

// explainFailures annotates each failure with the flag or the line of the experiment file that
// caused it. It never returns nil.
func explainFailures(failures []sweep.Failure, sources []*experimentfile.Source) []failedCell {
	cells := make([]failedCell, len(failures))
	for i, f := range failures {
		err := sources[f.Setup].Explain(f.Err)
		cells[i] = failedCell{Cell: f.Cell, Reason: err.Error(), Hint: listHint(sources[f.Setup], err),
			attacked: f.Attacked}
		if hinted, ok := errors.AsType[*usererr.Hinted](err); ok {
			cells[i].Hint = hinted.Hint
		}
	}
	return cells
}

// printFailed prints why cells (single runs of the sweep) failed. Cells that failed for the same
// reason share one message.
func printFailed(w io.Writer, failed []failedCell) {
	cells := map[string][]string{} // maps each reason to the cells that failed for it
	for _, f := range failed {
		cells[f.Reason] = append(cells[f.Reason], f.Cell)
	}
	for _, f := range failed {
		sameReason := cells[f.Reason]
		if sameReason[0] != f.Cell {
			continue
		}
		more := ""
		if len(sameReason) > 1 {
			more = fmt.Sprintf(" and %d more", len(sameReason)-1)
		}
		fmt.Fprintf(w, "choir: error: %s%s: %s\n", f.Cell, more, f.Reason)
		if f.Hint != "" {
			fmt.Fprintf(w, "hint: %s\n", f.Hint)
		}
	}
}
