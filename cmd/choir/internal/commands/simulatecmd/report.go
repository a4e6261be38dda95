package simulatecmd

import (
	"fmt"
	"io"
	"math"
	"slices"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/cmd/choir/internal/workflow/sweep"
	"choir.example/internal/present/format"
	"choir.example/internal/usererr"
	"choir.example/simulate/report"
)

// reportCommand implements `choir simulate report`.
type reportCommand struct {
	cli.OutputFlag
	Dirs []string `arg:"" help:"Directories that contain runs and sweeps, at any depth." placeholder:"DIR" name:"dir" type:"path"`
	Out  string   `help:"Directory to write to. Default: the first DIR." placeholder:"DIR" type:"path"`

	Metrics []string `help:"Columns of table.md and table.tex, named as in results.csv. Default: the main metrics and all custom ones." placeholder:"NAME"`
}

// Help returns the detailed text for --help.
func (reportCommand) Help() string {
	return `Collects the finished runs in the given directories, which may come from several machines, and
writes these files:

  report.html  learning curves with the range over seeds, a comparison with
               published results, bytes transferred, tables and settings
  *.svg        each plot as a separate file, for use in papers
  results.csv  one line per run
  rounds.csv   one line per run and round, with all metrics and warnings
  nodes.csv    one line per run, model and node
  table.md     mean ± sample standard deviation over seeds, as Markdown
  table.tex    the same table for LaTeX with the booktabs package

Unfinished runs are listed and skipped.

With -o json, the command prints one object with the keys report, csv, rounds, nodes, markdown,
latex and figures (paths of the files), setups (a list of objects with setup, seeds, accuracy,
least, most and metrics, the means of the other metrics), unfinished (paths) and warnings.

Example: choir simulate report sweep-a sweep-b --out all`
}

// Run writes the report.
func (c *reportCommand) Run(t *cli.Terminal) error {
	runs, unfinished, err := sweep.ReadRuns(c.Dirs)
	if err != nil {
		return err
	}
	for _, dir := range unfinished {
		fmt.Fprintf(t.Err, "skipped the unfinished run in %s\n", dir)
	}
	if len(runs) == 0 {
		return usererr.WithHint(fmt.Errorf("no finished run found in %s", c.Dirs[0]),
			"create runs with choir simulate run --out DIR or choir simulate sweep --out DIR")
	}
	out := c.Out
	if out == "" {
		out = c.Dirs[0]
	}
	r := report.New(runs)
	files, err := sweep.WriteReport(out, r, c.Metrics...)
	if err != nil {
		return err
	}
	if c.JSON() {
		return cli.PrintJSON(t.Out, map[string]any{
			"report": files.Page, "csv": files.Table, "figures": files.Figures,
			"rounds": files.Rounds, "nodes": files.Nodes,
			"markdown": files.Markdown, "latex": files.LaTeX,
			"setups": summarizeSetups(r), "unfinished": append([]string{}, unfinished...),
			"warnings": append([]string{}, r.Warnings()...),
		})
	}
	if err := printSetups(t.Out, r, r.Warnings()); err != nil {
		return err
	}
	_, err = fmt.Fprintf(t.Out, "tables: %s, %s\nreport: %s\n", files.Markdown, files.LaTeX,
		files.Page)
	return err
}

// setupSummary is the JSON summary of one setup. A setup is a group of runs that differ only in
// their seed.
type setupSummary struct {
	Setup    string   `json:"setup"`
	Seeds    []uint64 `json:"seeds"`
	Accuracy *float64 `json:"accuracy"` // mean over the seeds; null if nothing was measured
	Min      *float64 `json:"least"`
	Max      *float64 `json:"most"`

	Metrics map[string]float64 `json:"metrics,omitempty"` // means of the other metrics
}

func summarizeSetups(r *report.Report) []setupSummary {
	out := []setupSummary{}
	others := append(r.Others(), r.NodeSummaryNames()...)
	for _, s := range r.Setups {
		f := setupSummary{Setup: s.Label, Metrics: map[string]float64{}}
		for _, name := range others {
			if mean := s.Other(name).Mean; !math.IsNaN(mean) {
				f.Metrics[name] = mean
			}
		}
		for _, run := range s.Runs {
			f.Seeds = append(f.Seeds, run.Result.Seed)
		}
		if a := s.Accuracy(); a.Mean == a.Mean {
			f.Accuracy, f.Min, f.Max = &a.Mean, &a.Least, &a.Most
		}
		out = append(out, f)
	}
	return out
}

// setupsTable returns a table with the accuracy of each setup. For tasks other than classification,
// the table has the task's own metrics instead.
func setupsTable(r *report.Report) *cli.Table {
	if r.Classifies() && r.PersonalNote() != "" {
		tab := cli.NewTable("SETUP", "SEEDS", "PERSONAL ACCURACY", "MIN", "MAX", "ACCURACY", "BEST",
			"BEST ROUND")
		for _, s := range r.Setups {
			own := s.Other(personalAccuracy)
			tab.Add(s.Label, len(s.Runs), formatMetric(own.Mean), formatMetric(own.Least),
				formatMetric(own.Most), formatMetric(s.Accuracy().Mean),
				formatMetric(s.Other(report.BestAccuracy).Mean), meanBestRound(s))
		}
		return tab
	}
	if r.Classifies() {
		tab := cli.NewTable("SETUP", "SEEDS", "ACCURACY", "MIN", "MAX", "BEST", "BEST ROUND")
		for _, s := range r.Setups {
			a := s.Accuracy()
			tab.Add(s.Label, len(s.Runs), formatMetric(a.Mean), formatMetric(a.Least),
				formatMetric(a.Most), formatMetric(s.Other(report.BestAccuracy).Mean),
				meanBestRound(s))
		}
		return tab
	}
	tab := cli.NewTable("SETUP", "SEEDS", "METRIC", "MEAN", "MIN", "MAX")
	others := r.Others()
	for _, s := range r.Setups {
		if len(others) == 0 {
			tab.Add(s.Label, len(s.Runs), "none", "", "", "")
		}
		for _, name := range others {
			f := s.Other(name)
			tab.Add(s.Label, len(s.Runs), name, formatMetric(f.Mean), formatMetric(f.Least),
				formatMetric(f.Most))
		}
	}
	return tab
}

// meanBestRound formats the mean of a setup's best rounds.
func meanBestRound(s *report.Setup) string {
	round := s.Other(report.BestRound).Mean
	if math.IsNaN(round) {
		return ""
	}
	return fmt.Sprintf("%.0f", round)
}

// printSetups prints the metrics of each setup, and compares them with published results.
func printSetups(w io.Writer, r *report.Report, warnings []string) error {
	if err := setupsTable(r).Print(w, "no runs"); err != nil {
		return err
	}
	if note := r.PersonalNote(); note != "" {
		fmt.Fprintln(w, note)
	}
	if note := r.BestNote(); note != "" {
		fmt.Fprintln(w, note)
	}
	if n := r.Averages(); n != "" {
		fmt.Fprintf(w, "For setups with evaluation.average, accuracy is the mean of the evaluations "+
			"in the last %s rounds.\n", n)
	}
	if err := printNodes(w, r); err != nil {
		return err
	}
	if published := r.Published(); len(published) > 0 {
		fmt.Fprintln(w)
		tab := cli.NewTable("SETUP", "METRIC", "REFERENCE", "CHOIR", "SOURCE")
		for _, p := range published {
			tab.Add(p.Label, p.What, p.Theirs, p.Ours, p.Source)
		}
		if err := tab.Print(w, ""); err != nil {
			return err
		}
	}
	for _, text := range slices.Concat(r.Ended(), warnings) {
		fmt.Fprintln(w, text)
	}
	return nil
}

// formatMetric formats a metric. It returns an empty string for NaN.
func formatMetric(v float64) string {
	if v != v {
		return ""
	}
	return format.Metric(v)
}
