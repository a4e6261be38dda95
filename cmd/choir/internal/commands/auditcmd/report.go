package auditcmd

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"time"

	"choir.example/cmd/choir/internal/auditreport"
	"choir.example/cmd/choir/internal/cli"
	"choir.example/internal/present/format"
	"choir.example/internal/usererr"
)

// reportCommand implements `choir audit report`.
type reportCommand struct {
	logSource
	cli.OutputFlag
	From  string `help:"First day to include, in UTC, such as 2026-01-01. Default: the start of the log." placeholder:"DAY"`
	To    string `help:"Last day to include, in UTC. Default: the end of the log." placeholder:"DAY"`
	Out   string `help:"The HTML file to write. Default: privacy-report.html, or no file with -o json." placeholder:"FILE" type:"path"`
	Force bool   `help:"Overwrite an existing file."`
}

// Help returns the detailed text for --help.
func (reportCommand) Help() string {
	return `Verifies the audit log and writes a report as one HTML page. The report covers jobs with their
purposes, approvals and participants; the data that nodes send outside rounds; epsilon by round,
node and period; and erasures, recalls, withdrawals, incidents and deletions. It starts with a
summary, which is also printed; "!" marks findings that need attention.
The page is limited to 1 MB and notes where it is truncated. -o json prints the full report.

Example: choir audit report --from 2026-01-01 --to 2026-03-31 --out q1.html`
}

// Run writes the report.
func (c *reportCommand) Run(ctx context.Context, t *cli.Terminal) error {
	if err := checkDays(c.From, c.To); err != nil {
		return err
	}
	log, err := c.load(ctx, t)
	if err != nil {
		return err
	}
	r := auditreport.New(log.Records,
		auditreport.Config{From: c.From, To: c.To, Root: log.Root, AsOf: log.AsOf})
	path := cmp.Or(c.Out, "privacy-report.html")
	if c.Out != "" || !c.JSON() {
		page, err := r.HTML()
		if err != nil {
			return err
		}
		if err := cli.WriteNew(path, page, c.Force); err != nil {
			return err
		}
	}
	if c.JSON() {
		return cli.PrintJSON(t.Out, r)
	}
	printSummary(t.Out, r.Summary, path)
	if c.Bundle != "" {
		fmt.Fprintf(t.Out, "%s is valid as of %s (source of this date: the %s)\n",
			c.Bundle, r.AsOf, r.AsOfBasis)
	}
	_, err = fmt.Fprintf(t.Out, "%s: %s, %s, %s\n",
		path, r.CountJobs(), format.Count(len(r.Nodes), "node"),
		format.Count(len(r.Incidents), "incident"))
	return err
}

func printSummary(w io.Writer, summary []auditreport.Finding, path string) {
	for _, f := range summary {
		mark := " "
		if f.Attention {
			mark = "!"
		}
		if f.Attention && f.Section == "incidents" {
			f.Text += " See the Incidents section of " + path + "."
		}
		fmt.Fprintf(w, "%s %-10s  %s\n", mark, f.Topic, format.OneLine(f.Text))
	}
	fmt.Fprintln(w)
}

func checkDays(from, to string) error {
	for _, f := range [][2]string{{"--from", from}, {"--to", to}} {
		if _, err := time.Parse(time.DateOnly, f[1]); err != nil && f[1] != "" {
			return usererr.Usage(fmt.Sprintf("%s is %q; expected a date such as 2026-03-31", f[0], f[1]), "")
		}
	}
	if to != "" && to < from {
		return usererr.Usage(fmt.Sprintf("--to %s is before --from %s", to, from), "")
	}
	return nil
}
