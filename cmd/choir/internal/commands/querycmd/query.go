// Package querycmd is `choir query`.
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
	By        []string  `help:"Group by one or two columns of categories or booleans, or by day." placeholder:"COLUMN"`
	Count     bool      `help:"Count rows. Every other measure does that, too."`
	Sum       []string  `help:"Sum these columns." placeholder:"COLUMN"`
	Mean      []string  `help:"Average these columns." placeholder:"COLUMN"`
	Median    []string  `help:"Give the medians of these columns." placeholder:"COLUMN"`
	Quantiles []string  `help:"Give quantiles of these columns." placeholder:"COLUMN"`
	Percent   []float64 `help:"The quantiles to give, from 1 to 99; default: 25,50,75." placeholder:"P"`
	Where     []string  `help:"Count only rows with this value. Repeat a column for any of several values." sep:"none" placeholder:"COLUMN=VALUE"`
	From      string    `help:"Count only rows from this day on, such as 2026-03-01." placeholder:"DAY"`
	To        string    `help:"Count only rows up to and including this day." placeholder:"DAY"`

	MinimumCohort uint32 `help:"Fewest nodes that must answer; default: 2." default:"2" placeholder:"N"`
	Purpose       string `help:"Why you ask, for officers and auditors." placeholder:"TEXT"`
	Resume        string `help:"Wait for an earlier query and print its answer, in place of a question. It asks nothing." placeholder:"NAME"`
	Finer         bool   `help:"With --resume: ask again with finer bins, if quantiles need them."`
}

// Help is the text of --help.
func (Command) Help() string {
	return `Asks all nodes that are there about one table, and adds up their answers. Without --by and
measures it describes the columns. Sums are exact, and quantiles are within 1 % of rank.

A node answers only if its owner has set queries: exact in node.yaml, and never if it protects its
rows by masks or noise. It leaves out cells with fewer than ten owners, or ten rows in a table
without owners, so cells may be short. No query reads keys, owners, ids or texts.

The question stands in the audit log, and may need an officer's approval. Differences of exact
answers can reveal rows, and quantiles show coordinators single values; see docs/how-to/query.md.

Example: choir query --schema orders.yaml --by category --sum amount --where paid=card`
}

// Run asks a question and prints its answer.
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

// refineQuantiles asks again until all quantiles are near enough. If that fails, it returns the
// last answer.
func refineQuantiles(
	ctx context.Context, f *client.Federation, r *result, stderr io.Writer,
) (*result, error) {
	for range query.MaxRefinements {
		finer := r.plan.Refined(r.Answer)
		if finer == nil {
			break
		}
		fmt.Fprintln(stderr, "choir: many values lie close to a quantile; asking again with finer bins")
		r.spec.Query = finer.Encode()
		next, err := submitQuery(ctx, f, r.spec, stderr)
		if err != nil && ctx.Err() != nil {
			return nil, err
		}
		if err != nil {
			fmt.Fprintln(stderr, "choir: warning: no finer answer:", format.OneLine(err.Error()))
			break
		}
		r = next
	}
	return r, nil
}

// result is a query with its answer.
type result struct {
	Name string `json:"name"`
	*query.Answer

	spec *choirv1.JobSpec
	plan *query.Plan
}
