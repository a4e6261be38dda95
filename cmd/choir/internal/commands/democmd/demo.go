// Package democmd implements the flags and output of `choir demo`. Package demo runs the
// demo's federation.
package democmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/cmd/choir/internal/demo"
	"choir.example/internal/platform/osfile"
	"choir.example/internal/secagg"
	"choir.example/internal/usererr"
)

// Command implements `choir demo`.
type Command struct {
	Name         string   `arg:"" optional:"" help:"Which of the demos listed above to run. Default: purchase." placeholder:"NAME"`
	Keep         string   `help:"Keep all files in DIR, which must be empty or not exist. The released models are in DIR/models. Default: keep only the HTML report." placeholder:"DIR" type:"path"`
	Output       string   `short:"o" help:"Output format: ${enum}." enum:"table,json" default:"table"`
	Rounds       *uint64  `help:"Number of training rounds. Default: 20 for purchase and 2 for recommend; for the other demos, enough to run for about a minute."`
	Seed         uint64   `help:"Random seed. The same seed produces the same model, although keys and timings differ." default:"0"`
	Nodes        *int     `help:"Number of nodes. Default: one per source in the data set, such as a region. With fewer nodes, sources are merged; with more, the largest sources are split."`
	Coordinators int      `help:"Number of coordinators. Fewer than three requires --no-kill." default:"3"`
	Epsilon      *float64 `help:"Train the purchase demo with differential privacy at this epsilon, and show the cost in model quality." placeholder:"E"`
	Masked       bool     `help:"Use secure aggregation, and kill the leader after the updates are collected but before their sum is unmasked."`
	NoKill       bool     `help:"Do not kill the leader in the middle of a round."`
	Verbose      bool     `short:"v" help:"Print the logs of coordinators and nodes on standard error."`
}

// Help returns the detailed text for --help.
func (Command) Help() string {
	var demos strings.Builder
	for _, d := range demo.Descriptions() {
		fmt.Fprintf(&demos, "  %-10s %s\n", d.Name, d.About)
	}
	return `Starts coordinators and nodes in this process, each with its own certificates, tokens and
encrypted store. They train a model on a public data set that is partitioned among the nodes:
` + demos.String() + `The demo kills the
leader in the middle of a round, publishes compressed variants of the model, and requests a
prediction from a node. It then checks that the audit log counts every update for which a node has a
receipt, verifies the log, and writes an HTML report with training curves. It exits with code 1 if
a check fails.

With -o json it prints one object with these keys:
  seed, coordinators, nodes, rounds_committed, seconds
  model: name, version, digest (of the float32 variant)
  metrics: federated, local_mean, central and the baseline trivial, each with
    metrics on the held-out rows (auc and accuracy for purchase); the baselines
    of recommend are popularity and buy_again
  variants: for each published variant, name, bytes, the primary metric (such
    as auc), p50_us and p99_us
  uplink_bytes_per_node_round
  failover: round and seconds (0 with --no-kill); receipts, counted, lost and
    twice, as totals over all rounds
  prediction: model_version and the prediction (probability for purchase)
  audit: records, verified
  report: the path of the HTML report
  privacy (with --epsilon): epsilon, delta, auc_unprotected and mean_ratio
  masks (with --masked): groups, and size and threshold of the smallest group
Failed checks are printed on standard error.

Example: choir demo --rounds 10 --keep /tmp/choir-demo`
}

// checkFlags fills in the selected demo's defaults and rejects invalid flag values.
func (c *Command) checkFlags() error {
	description, err := demo.Find(c.Name)
	if err != nil {
		return usererr.Usage(err.Error(), "")
	}
	if c.Rounds == nil {
		c.Rounds = &description.Rounds
	}
	if c.Nodes == nil {
		c.Nodes = &description.Nodes
	}
	switch {
	case *c.Rounds < 1 || *c.Rounds > 1000:
		return usererr.Usage(fmt.Sprintf("--rounds is %d; expected 1 to 1000", *c.Rounds), "")
	case c.Epsilon != nil && !(*c.Epsilon > 0):
		return usererr.Usage(fmt.Sprintf("--epsilon is %v; expected a number above 0", *c.Epsilon), "")
	case *c.Nodes < 1 || *c.Nodes > 100:
		return usererr.Usage(fmt.Sprintf("--nodes is %d; expected 1 to 100", *c.Nodes), "")
	case c.Masked && *c.Nodes < secagg.MinGroup:
		return usererr.Usage(fmt.Sprintf("--nodes is %d, but secure aggregation requires at least %d",
			*c.Nodes,
			secagg.MinGroup), "use more nodes: with only two, each could subtract its own update from the "+
			"sum to get the other's")
	case c.Coordinators < 1 || c.Coordinators > 7:
		return usererr.Usage(fmt.Sprintf("--coordinators is %d; expected 1 to 7", c.Coordinators), "")
	case c.Coordinators < 3 && !c.NoKill:
		return usererr.Usage(fmt.Sprintf("with %d coordinators, no majority remains after one is killed",
			c.Coordinators), "add --no-kill, or use three coordinators")
	case *c.Nodes < 2 && !c.NoKill:
		return usererr.Usage("the demo needs at least two nodes to kill the leader in the middle "+
			"of a round",
			"add --no-kill, or use two nodes")
	}
	return nil
}

// Run runs the demo.
func (c *Command) Run(ctx context.Context, t *cli.Terminal) (err error) {
	if err := c.checkFlags(); err != nil {
		return err
	}
	dir, report, cleanup, err := c.workDir()
	if err != nil {
		return err
	}
	made := false
	defer func() { err = errors.Join(err, cleanup(made)) }()
	log := slog.New(slog.DiscardHandler)
	if c.Verbose {
		log = slog.New(slog.NewTextHandler(t.Err, &slog.HandlerOptions{Level: slog.LevelDebug}))
	}
	shown := cli.NewStatusLine(t.Err)
	r, err := demo.Run(ctx, demo.DemoConfig{
		Name: c.Name, Dir: dir, Report: report, Coordinators: c.Coordinators, Nodes: *c.Nodes,
		Rounds: *c.Rounds, Seed: c.Seed, Epsilon: *cmp.Or(c.Epsilon, new(float64)),
		Masked: c.Masked, Kill: !c.NoKill, Log: log, Progress: func(p demo.DemoProgress) {
			shown.Show(int64(p.Round), int64(p.Of), stageText(p))
		},
	})
	shown.Finish()
	if ctx.Err() != nil {
		return errors.New("interrupted")
	}
	if err != nil {
		return err
	}
	made = true
	if c.Output == "json" {
		err = cli.PrintJSON(t.Out, r)
	} else {
		err = printDemo(t.Out, r, c.Keep)
		fmt.Fprintln(t.Err, "next: see README.md for how to run an experiment and how to use your own "+
			"CSV file")
	}
	if err == nil && len(r.Problems) > 0 {
		for _, p := range r.Problems {
			fmt.Fprintf(t.Err, "choir: error: %s\n", p)
		}
		return cli.ErrSilent
	}
	return err
}

// workDir returns the demo's working directory and the path of the HTML report. The directory is
// temporary unless --keep names one. The returned `cleanup` function removes the directory if it is
// temporary. Pass true to `cleanup` if a report was written, so that the report is kept.
func (c *Command) workDir() (dir, report string, cleanup func(made bool) error, err error) {
	if c.Keep != "" {
		if entries, err := os.ReadDir(c.Keep); err == nil && len(entries) > 0 {
			return "", "", nil, usererr.WithHint(fmt.Errorf("%s is not empty", c.Keep),
				"choose a directory that is empty or does not exist")
		}
		if err := osfile.MkdirAll(c.Keep); err != nil {
			return "", "", nil, fmt.Errorf("create %s: %w", c.Keep, err)
		}
		return c.Keep, filepath.Join(c.Keep, "report.html"), func(bool) error { return nil }, nil
	}
	if dir, err = os.MkdirTemp("", "choir-demo-"); err != nil {
		return "", "", nil, usererr.WithHint(fmt.Errorf("create a temporary directory: %w", err),
			"choose another directory with --keep or TMPDIR")
	}
	page := dir + ".html"
	return dir, page, func(made bool) error {
		err := os.RemoveAll(dir)
		if !made {
			err = errors.Join(err, os.RemoveAll(page))
		}
		return err
	}, nil
}
