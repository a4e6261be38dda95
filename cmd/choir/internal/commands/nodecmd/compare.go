package nodecmd

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/cmd/choir/internal/localnode"
	"choir.example/cmd/choir/internal/workflow/tryout"
	"choir.example/internal/eval/scorecard"
	"choir.example/internal/present/names"
	"choir.example/internal/usererr"
	"choir.example/node"
)

// compareCommand is `choir node compare`.
type compareCommand struct {
	localnode.Flag
	cli.OutputFlag
	Model  string `arg:"" optional:"" help:"The model's name. Default: the only served model." identifier:""`
	Report string `help:"The HTML page to write or replace. Default: compare-NODE-MODEL.html." placeholder:"FILE"`
	Train  bool   `help:"Train local models even if only some later rows can test them."`
}

// Help returns the detailed text for --help.
func (compareCommand) Help() string {
	return `Trains local models on this node's rows, and compares the best one with the federated model
that the node serves. The test rows neither trained nor selected either model: they are the later
rows of choir node status or, until there are enough, the table's test split. If a release has
trained on those rows since, the command uses the scores that the node recorded when they arrived.
The node must be running. Nothing leaves this machine.

Example: choir node compare`
}

// ChooseNode defaults to the first shop.
func (c *compareCommand) ChooseNode(t *cli.Terminal) error { return c.ChooseFirst(t) }

// Run compares the models, writes the page and prints the verdict.
func (c *compareCommand) Run(ctx context.Context, t *cli.Terminal) error {
	r, err := c.compare(ctx, t)
	if ctx.Err() != nil {
		return errors.New("interrupted")
	}
	if err != nil {
		return err
	}
	var page bytes.Buffer
	if err := r.WriteHTML(&page); err != nil {
		return err
	}
	report := cmp.Or(c.Report, fmt.Sprintf("compare-%s-%s.html", names.Display(r.Release.Node),
		names.Display(r.Release.Model)))
	if err := cli.WriteNew(report, names.ShowHTML(page.Bytes()), true); err != nil {
		return usererr.WithHint(err, "choose another file with --report FILE")
	}
	if !c.JSON() {
		return printComparison(t.Out, r, report)
	}
	return cli.PrintJSON(t.Out, struct {
		*tryout.Release
		*tryout.Result
		Federated tryout.Metrics `json:"federated"`
		Shared    tryout.Metrics `json:"shared"`
		Verdict   string         `json:"verdict"`
		Report    string         `json:"report"`
		// These hide the fields of Result that describe a simulation.
		Models any `json:"models,omitempty"`
		Split  any `json:"test,omitempty"`
	}{Release: r.Release, Result: r, Federated: r.BestModel.Federated, Shared: r.BestModel.Shared,
		Verdict: r.Verdict(), Report: report})
}

func (c *compareCommand) compare(ctx context.Context, t *cli.Terminal) (*tryout.Result, error) {
	file, err := c.ReadConfig()
	if err != nil {
		return nil, err
	}
	control, err := node.Control(ctx, file.Dir)
	if err != nil {
		return nil, usererr.WithHint(err, "start the node as before, with choir join, choir up or "+
			"choir node; to select another node, use --config FILE")
	}
	status, err := control.Status(ctx)
	if err != nil {
		return nil, err
	}
	name, err := c.chooseModel(file, status)
	if err != nil {
		return nil, err
	}
	stages := cli.NewStages(t.Err, "node "+file.Name)
	defer stages.End()
	stages.Begin("evaluating the federated model")
	sample, err := control.ComparisonSample(ctx, name)
	if err != nil {
		return nil, err
	}
	if c.Train {
		sample.Live.OverLocal = scorecard.Card{}
	}
	return tryout.CompareRelease(ctx, sample,
		func(kind string) { stages.Begin("training a local model: " + kind) })
}

func (c *compareCommand) chooseModel(file localnode.File, s *node.Status) (string, error) {
	var served []string
	for _, m := range s.Models {
		served = append(served, m.Name)
	}
	hint := "run choir node compare MODEL with one of: " + strings.Join(served, ", ")
	switch {
	case served == nil && file.Config().HTTP == "":
		return "", usererr.WithHint(fmt.Errorf("node %s does not serve predictions", file.Name),
			"set http in the node's configuration, and restart the node")
	case served == nil:
		return "", usererr.WithHint(fmt.Errorf("node %s has no release yet", file.Name),
			"keep the node running until choir node status lists a model; the operator's choir status "+
				"shows what training is waiting for")
	case c.Model == "" && len(served) > 1:
		return "", usererr.Usage(fmt.Sprintf("node %s serves several models", file.Name), hint)
	case c.Model != "" && !slices.Contains(served, c.Model):
		return "", usererr.WithHint(fmt.Errorf("node %s has no release of %s", file.Name, c.Model), hint)
	}
	return cmp.Or(c.Model, served[0]), nil
}

func printComparison(w io.Writer, r *tryout.Result, report string) error {
	fmt.Fprintf(w, "%s\n%s\n\n%s:\n", r.Summary(), strings.Join(r.SplitNotes(), "\n"), r.Title())
	rows := r.ReleaseTable()
	var head []string
	for _, title := range rows[0] {
		head = append(head, strings.ToUpper(fmt.Sprint(title)))
	}
	table := cli.NewTable(head...)
	for _, row := range rows[1:] {
		table.Add(row...)
	}
	if err := table.Print(w, ""); err != nil {
		return err
	}
	lines := append(r.Warnings(), r.RareClassNote(), r.Verdict())
	if r.Leak != nil {
		lines = append(lines, "warning: "+r.Leak.Warning)
	}
	lines = slices.DeleteFunc(lines, func(line string) bool { return line == "" })
	_, err := fmt.Fprintf(w, "\n%s\n\nreport: %s\n", strings.Join(lines, "\n"), report)
	return err
}
