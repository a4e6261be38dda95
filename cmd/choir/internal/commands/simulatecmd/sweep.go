package simulatecmd

import (
	"context"
	"fmt"
	"io"
	"os"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/cmd/choir/internal/experimentfile"
	"choir.example/cmd/choir/internal/sweep"
	"choir.example/internal/present/format"
	"choir.example/internal/usererr"
	"choir.example/simulate"
	"choir.example/simulate/report"
)

// sweepCommand is `choir simulate sweep`.
type sweepCommand struct {
	sweep.Flags
	cli.OutputFlag
	Fidelity string `help:"math calls the algorithm directly, system runs real coordinators and nodes: ${enum}." enum:"math,system" default:"math"`
	Out      string `help:"Directory of the sweep. It gets a directory for each run, and the report." placeholder:"DIR" type:"path" required:""`
	Shard    string `help:"Run share I of N. Default: the share from a Kubernetes Indexed Job or a Slurm array, or all cells." placeholder:"I/N"`
	Parallel int    `help:"How many cells to run at the same time; they divide the cores. Default: one for each core." placeholder:"N"`
}

// Help is the text of --help.
func (sweepCommand) Help() string {
	return `Runs every combination of values with every seed; each run is a cell. Run the same command again
after an interruption: finished cells are skipped and stopped ones continue. If their data, first
model or trainer have changed, the sweep names the files and runs nothing. Cells with invalid
settings are reported before the first one starts. Neither they nor cells that diverge stop the
others, but the exit code is 1. choir simulate report shows the results at any time.

To use several machines, give each a share of the cells: --shard 0/4 to 3/4. Kubernetes Indexed
Jobs (JOB_COMPLETION_INDEX with JOB_COMPLETIONS) and Slurm arrays (SLURM_ARRAY_TASK_ID) set the
share by themselves; deploy/kubernetes/sweep.yaml and deploy/slurm/sweep.sbatch are ready to use.
Shares may write to one directory or to several: choir simulate report takes any number.

With -o json it prints one object with the keys cells, share, done and skipped (counts), failed (a
list of cell and reason), setups and warnings (as choir simulate report prints them) and report, the
path of the page.

Example: choir simulate sweep quick --grid local.learning_rate=0.03,0.1,0.3 --grid local.epochs=1,2 --seeds 0-2 --out rates`
}

// Run runs this machine's share.
func (c *sweepCommand) Run(ctx context.Context, t *cli.Terminal, version cli.Version) error {
	if c.Parallel < 0 || c.Parallel > 1024 {
		return usererr.Usage(fmt.Sprintf("--parallel is %d, want 1 to 1024", c.Parallel), "")
	}
	all, err := c.Cells(simulate.Fidelity(c.Fidelity))
	if err != nil {
		return err
	}
	share, err := c.shard()
	if err != nil {
		return err
	}
	if err := sweep.CheckDirectory(c.Out); err != nil {
		return err
	}
	mine := share.Cells(all)
	if share.Of > 1 {
		fmt.Fprintf(t.Err, "%s: %d of %d cells (%s)\n", share, len(mine), len(all), share.From)
	}
	s := &sweep.Sweep{Dir: c.Out, Fidelity: simulate.Fidelity(c.Fidelity), Version: version,
		Meter: cli.NewMeter(t.Err, "sweep"), Total: len(mine),
		Loader: &experimentfile.NewLoader(ctx, t).Loader}
	left := s.Check(ctx, mine, cli.NewStages(t.Err, "sweep"))
	refused := len(s.Failed)
	printFailed(t.Err, s.Failed)
	if err := s.FindRuns(ctx, left); err != nil {
		return err
	}
	s.Divide(c.Parallel, len(left))
	s.Run(ctx, left)
	s.Meter.Finish()
	if ctx.Err() != nil {
		return usererr.WithHint(fmt.Errorf("interrupted; %d of %d cells are finished", len(s.Runs),
			len(mine)), "run the same command again to continue")
	}
	printSkipped(t.Err, s)
	if err := c.printResult(t.Out, s, len(all), len(mine)); err != nil {
		return err
	}
	printFailed(t.Err, s.Failed[refused:])
	if refused > 0 && len(left) > 0 {
		fmt.Fprintf(t.Err, "left out because of the errors above: %s\n", format.Count(refused, "cell"))
	}
	if len(s.Failed) > 0 {
		return cli.ErrSilent
	}
	return nil
}

// shard returns this machine's share.
func (c *sweepCommand) shard() (sweep.Shard, error) {
	if c.Shard != "" {
		return sweep.ParseShard(c.Shard, "--shard")
	}
	return sweep.ScheduledShard(os.Getenv)
}

// printResult writes the report and prints its figures.
func (c *sweepCommand) printResult(out io.Writer, s *sweep.Sweep, cells, share int) error {
	page := ""
	r := report.New(s.Runs)
	if len(s.Runs) > 0 {
		files, err := sweep.WriteReport(c.Out, r)
		if err != nil {
			return err
		}
		page = files.Page
	}
	if c.JSON() {
		return cli.PrintJSON(out, map[string]any{
			"cells": cells, "share": share, "done": len(s.Runs), "skipped": s.Skipped,
			"failed": append([]sweep.FailedCell{}, s.Failed...), "setups": summarizeSetups(r), "report": page,
			"warnings": append([]string{}, r.Doubts()...),
		})
	}
	if err := printSetups(out, r); err != nil || page == "" {
		return err
	}
	_, err := fmt.Fprintf(out, "page: %s\n", page)
	return err
}

// printSkipped says how many cells were finished before.
func printSkipped(w io.Writer, s *sweep.Sweep) {
	if s.Skipped == 0 {
		return
	}
	fmt.Fprintf(w, "skipped %d of %s: already finished", s.Skipped, format.Count(s.Total, "cell"))
	if s.OtherVersion > 0 {
		fmt.Fprintf(w, ", %d by another version of choir", s.OtherVersion)
	}
	fmt.Fprintln(w)
}

// printFailed prints why cells failed, each reason once.
func printFailed(w io.Writer, failed []sweep.FailedCell) {
	cells := map[string][]string{} // cells by reason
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
