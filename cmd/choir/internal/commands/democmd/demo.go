// Package democmd is `choir demo`: its flags and its output. Package simulate/demo runs the
// federation.
package democmd

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/internal/platform/osfile"
	"choir.example/internal/usererr"
	"choir.example/privacy/secagg"
	"choir.example/simulate/demo"
)

// Command is `choir demo`.
type Command struct {
	Name         string   `arg:"" optional:"" help:"What to show, see above. Default: purchase." placeholder:"NAME"`
	Keep         string   `help:"Keep all files in DIR, which must be empty or not exist. The released models are in DIR/models. Default: keep only the page." placeholder:"DIR" type:"path"`
	Output       string   `short:"o" help:"Output format: ${enum}." enum:"table,json" default:"table"`
	Rounds       *uint64  `help:"Training rounds. Default: 20 for purchase, what others need in a minute."`
	Seed         uint64   `help:"Random seed. The same seed gives the same model; keys and timing differ." default:"0"`
	Nodes        *int     `help:"Edge nodes. Default: one for each region or other owner of rows. Fewer merge owners, more split the largest."`
	Coordinators int      `help:"Coordinators; one or two only with --no-kill." default:"3"`
	Epsilon      *float64 `help:"Train purchase with differential privacy, and show what that costs." placeholder:"E"`
	Masked       bool     `help:"Use secure aggregation, and kill the leader between cut and unmasking."`
	NoKill       bool     `help:"Do not kill the leading coordinator in the middle of a round."`
	Verbose      bool     `short:"v" help:"Print the logs of coordinators and nodes on standard error."`
}

// Help is the text of `choir demo --help`.
func (Command) Help() string {
	var demos strings.Builder
	for _, d := range demo.Descriptions() {
		fmt.Fprintf(&demos, "  %-10s %s\n", d.Name, d.About)
	}
	return `Starts coordinators and nodes in this process, each with its own certificates, tokens and
encrypted store. They train a model on public data, of which each node holds its own part:
` + demos.String() + `The demo kills the
leading coordinator in the middle of a round, publishes compressed variants of the model, and asks
a node for a prediction. Then it checks that the audit log counts every update that a node has a
receipt for, verifies the log, and writes a page with the curves. It exits 1 if a check fails.

With -o json it prints one object with the keys
  seed, coordinators, nodes, rounds_committed, seconds
  model: name, version, digest (of the float32 variant)
  metrics: federated, local_mean and central, each with figures on the held-out
    rows: for purchase auc and accuracy
  variants: a list of name, bytes, the first figure, such as auc, p50_us and
    p99_us of the published variants
  uplink_bytes_per_node_round
  failover: round and seconds (0 with --no-kill); of all rounds receipts,
    counted, lost and twice
  prediction: model_version, and the answer: for purchase probability
  audit: records, verified
  report: the path of the page
  privacy: with --epsilon, epsilon, delta, auc_unprotected and mean_ratio
  masks: with --masked, groups, and size and threshold of the smallest
Failed checks are printed on standard error.

Example: choir demo --rounds 10 --keep /tmp/choir-demo`
}

// checkFlags refuses what cannot work.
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
		return usererr.Usage(fmt.Sprintf("--rounds is %d, want 1 to 1000", *c.Rounds), "")
	case c.Epsilon != nil && !(*c.Epsilon > 0):
		return usererr.Usage(fmt.Sprintf("--epsilon is %v, want more than 0", *c.Epsilon), "")
	case *c.Nodes < 1 || *c.Nodes > 100:
		return usererr.Usage(fmt.Sprintf("--nodes is %d, want 1 to 100", *c.Nodes), "")
	case c.Masked && *c.Nodes < secagg.MinGroup:
		return usererr.Usage(fmt.Sprintf("--nodes is %d, and masks need at least %d", *c.Nodes,
			secagg.MinGroup), "of two nodes, each could subtract its own update from the sum")
	case c.Coordinators < 1 || c.Coordinators > 7:
		return usererr.Usage(fmt.Sprintf("--coordinators is %d, want 1 to 7", c.Coordinators), "")
	case c.Coordinators < 3 && !c.NoKill:
		return usererr.Usage(fmt.Sprintf("with %d coordinators there is no majority after one is killed",
			c.Coordinators), "add --no-kill, or use three coordinators")
	case *c.Nodes < 2 && !c.NoKill:
		return usererr.Usage("the demo needs two nodes to kill the leader in the middle of a round",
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
		err = json.NewEncoder(t.Out).Encode(r)
	} else {
		err = printDemo(t.Out, r, c.Keep)
		fmt.Fprintln(t.Err, "next: README.md shows an experiment, and how to use your own CSV file")
	}
	if err == nil && len(r.Problems) > 0 {
		for _, p := range r.Problems {
			fmt.Fprintf(t.Err, "choir: error: %s\n", p)
		}
		return cli.ErrSilent
	}
	return err
}

// workDir returns the directory for the files: --keep, or a temporary one. cleanup removes the
// temporary one, but not a finished page.
func (c *Command) workDir() (dir, report string, cleanup func(made bool) error, err error) {
	if c.Keep != "" {
		if entries, err := os.ReadDir(c.Keep); err == nil && len(entries) > 0 {
			return "", "", nil, usererr.WithHint(fmt.Errorf("%s is not empty", c.Keep),
				"choose a directory that is empty or does not exist")
		}
		if err := osfile.MkdirAll(c.Keep); err != nil {
			return "", "", nil, fmt.Errorf("make %s: %w", c.Keep, err)
		}
		return c.Keep, filepath.Join(c.Keep, "report.html"), func(bool) error { return nil }, nil
	}
	if dir, err = os.MkdirTemp("", "choir-demo-"); err != nil {
		return "", "", nil, usererr.WithHint(fmt.Errorf("make a temporary directory: %w", err),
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
