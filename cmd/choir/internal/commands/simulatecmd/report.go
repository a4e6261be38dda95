package simulatecmd

import (
	"fmt"
	"io"
	"slices"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/internal/present/format"
	"choir.example/internal/usererr"
	"choir.example/internal/workflow/sweep"
	"choir.example/simulate/report"
)

// reportCommand is `choir simulate report`.
type reportCommand struct {
	cli.OutputFlag
	Dirs []string `arg:"" help:"Directories that contain runs and sweeps, at any depth." placeholder:"DIR" name:"dir" type:"path"`
	Out  string   `help:"Directory to write to. Default: the first DIR." placeholder:"DIR" type:"path"`
}

// Help is the text of --help.
func (reportCommand) Help() string {
	return `Collects the finished runs below the directories, from this machine or others, and writes
  report.html  one page: curves with the range over seeds, choir's figures
               beside published ones, bytes, tables and settings
  *.svg        each drawing, for papers
  results.csv  a line for each run
Unfinished runs are named and left out.

With -o json it prints one object with the keys report, csv, figures (paths), setups (a list of
setup, seeds, accuracy, least and most), unfinished (paths) and warnings.

Example: choir simulate report sweep-a sweep-b --out all`
}

// Run writes the report.
func (c *reportCommand) Run(t *cli.Terminal) error {
	runs, unfinished, err := sweep.ReadRuns(c.Dirs)
	if err != nil {
		return err
	}
	for _, dir := range unfinished {
		fmt.Fprintf(t.Err, "left out: the run in %s is not finished\n", dir)
	}
	if len(runs) == 0 {
		return usererr.WithHint(fmt.Errorf("no finished run below %s", c.Dirs[0]),
			"choir simulate run --out DIR and choir simulate sweep --out DIR make them")
	}
	out := c.Out
	if out == "" {
		out = c.Dirs[0]
	}
	r := report.New(runs)
	files, err := sweep.WriteReport(out, r)
	if err != nil {
		return err
	}
	if c.JSON() {
		return cli.PrintJSON(t.Out, map[string]any{
			"report": files.Page, "csv": files.Table, "figures": files.Figures,
			"setups": summarizeSetups(r), "unfinished": append([]string{}, unfinished...),
			"warnings": append([]string{}, r.Doubts()...),
		})
	}
	if err := printSetups(t.Out, r); err != nil {
		return err
	}
	_, err = fmt.Fprintf(t.Out, "page: %s\n", files.Page)
	return err
}

// setupSummary is a setup of a report in JSON.
type setupSummary struct {
	Setup    string   `json:"setup"`
	Seeds    []uint64 `json:"seeds"`
	Accuracy *float64 `json:"accuracy"` // mean over the seeds; null if nothing was measured
	Min      *float64 `json:"least"`
	Max      *float64 `json:"most"`
}

func summarizeSetups(r *report.Report) []setupSummary {
	out := []setupSummary{}
	for _, s := range r.Setups {
		f := setupSummary{Setup: s.Label}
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

// setupsTable has the accuracy of each setup, or the task's figures where that means nothing.
func setupsTable(r *report.Report) *cli.Table {
	if r.Classifies() {
		tab := cli.NewTable("SETUP", "SEEDS", "ACCURACY", "LEAST", "MOST")
		for _, s := range r.Setups {
			a := s.Accuracy()
			tab.Add(s.Label, len(s.Runs), formatMetric(a.Mean), formatMetric(a.Least),
				formatMetric(a.Most))
		}
		return tab
	}
	tab := cli.NewTable("SETUP", "SEEDS", "FIGURE", "MEAN", "LEAST", "MOST")
	for _, s := range r.Setups {
		for _, name := range r.Others() {
			f := s.Other(name)
			tab.Add(s.Label, len(s.Runs), name, formatMetric(f.Mean), formatMetric(f.Least),
				formatMetric(f.Most))
		}
	}
	return tab
}

// printSetups prints the figures of each setup, beside published ones.
func printSetups(w io.Writer, r *report.Report) error {
	if err := setupsTable(r).Print(w, "nothing was run"); err != nil {
		return err
	}
	if n := r.Averages(); n != "" {
		fmt.Fprintf(w, "Accuracy is the mean of the last %s rounds where evaluation.average says so.\n",
			n)
	}
	if published := r.Published(); len(published) > 0 {
		fmt.Fprintln(w)
		tab := cli.NewTable("SETUP", "WHAT", "ELSEWHERE", "HERE", "BY")
		for _, p := range published {
			tab.Add(p.Label, p.What, p.Theirs, p.Ours, p.Source)
		}
		if err := tab.Print(w, ""); err != nil {
			return err
		}
	}
	for _, text := range slices.Concat(r.Ended(), r.Doubts()) {
		fmt.Fprintln(w, text)
	}
	return nil
}

// formatMetric formats a metric. It is empty for NaN.
func formatMetric(v float64) string {
	if v != v {
		return ""
	}
	return format.Metric(v)
}
