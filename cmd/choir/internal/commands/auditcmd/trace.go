package auditcmd

import (
	"context"
	"fmt"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/internal/auditreport"
	"choir.example/internal/usererr"
)

// traceCommand is `choir audit trace`.
type traceCommand struct {
	logSource
	cli.OutputFlag
	What string `arg:"" optional:"" help:"A prediction's id, MODEL@VERSION, a model for its newest release, or the digest of a variant." identifier:""`
	Node string `help:"Trace this node instead." placeholder:"NAME" identifier:""`
}

// Help is the text of --help.
func (traceCommand) Help() string {
	return `Verifies the audit log. For a prediction or a release it prints each job behind the model, back to
the first: its rounds, nodes and starting model, its terms, who approved it, and the epsilon that it
spent. For a node it prints the jobs that it took part in, and the releases that have learnt from it.
With --bundle it needs no coordinator.

Example: choir audit trace purchase@3 --bundle run.bundle --root $(cat root.fingerprint)`
}

// Run prints a trace.
func (c *traceCommand) Run(ctx context.Context, t *cli.Terminal) error {
	if (c.What == "") == (c.Node == "") {
		return usererr.Usage("name either a prediction or release, or a node with --node", "")
	}
	log, err := c.load(ctx, t)
	if err != nil {
		return err
	}
	if c.Node != "" {
		return c.traceNode(t, auditreport.NewTracer(log.Records))
	}
	releases, err := auditreport.NewTracer(log.Records).Releases(c.What)
	if err != nil {
		return usererr.WithHint(err, "choir model list shows the releases. Ids from nodes before protocol 3 "+
			"name no release: use model_name and model_version of the reply")
	}
	if c.JSON() {
		return cli.PrintJSON(t.Out, map[string]any{"releases": releases})
	}
	for i, r := range releases {
		if i > 0 {
			fmt.Fprintln(t.Out)
		}
		if _, err := fmt.Fprint(t.Out, r); err != nil {
			return err
		}
	}
	return nil
}

func (c *traceCommand) traceNode(t *cli.Terminal, log *auditreport.Tracer) error {
	n, err := log.Node(c.Node)
	switch {
	case err != nil:
		return usererr.WithHint(err, "choir cluster nodes lists the nodes")
	case c.JSON():
		return cli.PrintJSON(t.Out, n)
	}
	_, err = fmt.Fprint(t.Out, n)
	return err
}
