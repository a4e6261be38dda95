package auditcmd

import (
	"context"
	"fmt"

	"choir.example/cmd/choir/internal/auditreport"
	"choir.example/cmd/choir/internal/cli"
	"choir.example/internal/usererr"
)

// traceCommand implements `choir audit trace`.
type traceCommand struct {
	logSource
	cli.OutputFlag
	What string `arg:"" optional:"" help:"A prediction id, MODEL@VERSION, a model name (for its latest release), or the digest of a variant." identifier:""`
	Node string `help:"Trace this node instead." placeholder:"NAME" identifier:""`
}

// Help returns the detailed text for --help.
func (traceCommand) Help() string {
	return `Verifies the audit log and prints the provenance of a prediction or release. It lists every job that
contributed to the model, back to the first, with the job's rounds, nodes, starting model, terms,
approvals and epsilon spent. For a node, it prints the jobs that the node participated in and the
releases that were trained on its data. With --bundle, no coordinator is needed.

Example: choir audit trace purchase@3 --bundle run.bundle --root $(cat root.fingerprint)`
}

// Run prints a trace.
func (c *traceCommand) Run(ctx context.Context, t *cli.Terminal) error {
	if (c.What == "") == (c.Node == "") {
		return usererr.Usage("specify exactly one thing to trace: a prediction id, a release, or a "+
			"node (with --node)",
			"")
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
		return usererr.WithHint(err, "run choir model list to see the releases. Prediction ids from "+
			"before protocol version 3 do not identify a release; use model_name and model_version "+
			"from the prediction response instead")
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
		return usererr.WithHint(err, "run choir cluster nodes to list the nodes")
	case c.JSON():
		return cli.PrintJSON(t.Out, n)
	}
	_, err = fmt.Fprint(t.Out, n)
	return err
}
