// Package querycmd implements `choir query`, which computes counts, sums, means and quantiles over
// the nodes' tables without collecting their rows. [Command] is the entry point.
package querycmd

import (
	"context"
	"fmt"
	"io"
	"time"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/cmd/choir/internal/client"
	"choir.example/internal/job/query"
	"choir.example/internal/present/format"
	choirv1 "choir.example/proto/choir/v1"
)

// Command is `choir query`.
type Command struct {
	client.ContextFlag
	Output string `short:"o" help:"Output format: ${enum}." enum:"table,json,csv" default:"table"`

	Schema    string    `help:"Schema of the nodes' table." type:"path" placeholder:"FILE"`
	By        []string  `help:"Group by one or two categorical or boolean columns, or by day." placeholder:"COLUMN" group:"Statistics:"`
	Count     bool      `help:"Count rows. All other statistics include the count too." group:"Statistics:"`
	Sum       []string  `help:"Sum these columns." placeholder:"COLUMN" group:"Statistics:"`
	Mean      []string  `help:"Average these columns." placeholder:"COLUMN" group:"Statistics:"`
	Median    []string  `help:"Compute the median of these columns." placeholder:"COLUMN" group:"Statistics:"`
	Quantiles []string  `help:"Compute quantiles of these columns." placeholder:"COLUMN" group:"Statistics:"`
	Percent   []float64 `help:"Percentiles for --quantiles, from 1 to 99. Default: 25,50,75." placeholder:"P" group:"Statistics:"`
	Where     []string  `help:"Include only rows with this value. Repeat the flag with the same column to match any of several values." sep:"none" placeholder:"COLUMN=VALUE" group:"Filters:"`
	From      string    `help:"Include only rows from this day on, such as 2026-03-01." placeholder:"DAY" group:"Filters:"`
	To        string    `help:"Include only rows up to and including this day." placeholder:"DAY" group:"Filters:"`

	MinimumCohort uint32 `help:"Minimum number of nodes that must respond. Default: 2." default:"2" placeholder:"N"`
	Purpose       string `help:"The purpose of the query, for officers and auditors." placeholder:"TEXT"`
	Resume        string `help:"Wait for an earlier query and print its result, without submitting a new query." placeholder:"NAME"`
	Finer         bool   `help:"With --resume: repeat the query with finer bins if its quantiles are too imprecise."`
}

// Help returns the detailed text for --help.
func (Command) Help() string {
	return `Queries one table on all connected nodes, and aggregates their results. Without --by or
any statistic, it summarises all columns. Sums are exact, and quantiles have a rank error of at most
1 %.

A node responds only if its owner has set queries: exact in node.yaml, and never if it protects its
rows with secure aggregation or differential privacy. Each node suppresses groups with fewer than 10
customers (or fewer than 10 rows, in a table without an owner column), so totals may be
incomplete. Queries cannot read key, customer, id or text columns.

The query is recorded in the audit log, and may require an officer's approval. Differences between
exact results can reveal rows, and quantiles reveal individual values to the coordinators; see
docs/how-to/query.md.

Example: choir query --schema orders.yaml --by category --sum amount --where paid=card`
}

// Run submits or resumes a query and prints its result.
func (c *Command) Run(ctx context.Context, t *cli.Terminal) error {
	spec, err := c.spec(time.Now())
	if err != nil {
		return err
	}
	f, err := c.Open(t)
	if err != nil {
		return err
	}
	var r *result
	if spec == nil {
		r, err = awaitResult(ctx, f, watcher{name: c.Resume, stderr: t.Err})
	} else {
		r, err = submitQuery(ctx, f, spec, t.Err)
	}
	if err != nil {
		return err
	}
	if spec != nil || c.Finer {
		if r, err = refineQuantiles(ctx, f, r, t.Err); err != nil {
			return err
		}
	}
	return c.print(t, r)
}

// refineQuantiles repeats the query with finer bins until all quantiles are precise enough. If a
// repetition fails, it returns the previous result.
func refineQuantiles(
	ctx context.Context, f *client.Federation, r *result, stderr io.Writer,
) (*result, error) {
	for range query.MaxRefinements {
		finer := r.plan.Refined(r.Answer)
		if finer == nil {
			break
		}
		fmt.Fprintln(stderr, "choir: a quantile is imprecise because many values are close to it; "+
			"repeating the query with finer bins")
		r.spec.Query = finer.Encode()
		next, err := submitQuery(ctx, f, r.spec, stderr)
		if err != nil && ctx.Err() != nil {
			return nil, err
		}
		if err != nil {
			fmt.Fprintln(stderr, "choir: warning: the query with finer bins failed:",
				format.OneLine(err.Error()))
			break
		}
		r = next
	}
	return r, nil
}

// result holds a finished query and its result.
type result struct {
	Name string `json:"name"`
	*query.Answer

	spec *choirv1.JobSpec
	plan *query.Plan
}
