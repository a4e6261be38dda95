package modelcmd

import (
	"cmp"
	"context"
	"fmt"
	"strings"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/cmd/choir/internal/client"
	"choir.example/cmd/choir/internal/view"
	"choir.example/internal/eval/gate"
	"choir.example/internal/job/jobspec"
	"choir.example/internal/job/trainercode"
	"choir.example/internal/present/metricfmt"
	"choir.example/privacy/audit"
	choirv1 "choir.example/proto/choir/v1"
)

// showCommand is `choir model show`.
type showCommand struct {
	releaseName
	cli.OutputFlag
}

// Help returns the detailed text for --help.
func (showCommand) Help() string { return "Example: choir model show purchase -o json" }

// Run shows a release.
func (c *showCommand) Run(ctx context.Context, t *cli.Terminal) error {
	f, r, err := c.fetch(ctx, t, true)
	if err != nil {
		return err
	}
	v := newReleaseView(r)
	v.Standing = view.Standing(r.Standing, v.Variants[0])
	for _, m := range f.LiveModels(ctx) {
		if m.Model == r.Model && m.Release == r.Version {
			v.Standing = metricfmt.StandingOfModel(m)
		}
	}
	if v.Recalled {
		named := &audit.Order{Model: r.Model, Version: r.Version, Blobs: variantBlobs(r)}
		if v.Recall, err = findRecall(ctx, f, named); err != nil {
			return err
		}
	}
	if v.TrainerFiles, err = codeOf(ctx, f, r); err != nil {
		fmt.Fprintf(t.Err, "choir: warning: cannot read the release's settings: %v\n", err)
	}
	v.TrainerCode = trainercode.Files(v.TrainerFiles).Digest()
	if c.JSON() {
		return cli.PrintJSON(t.Out, v)
	}
	fmt.Fprintf(t.Out, "%s, release %d: round %d of job %s\n", v.Model, v.Version, v.Round, v.Job)
	switch {
	case v.Held != "" && !v.Deleted:
		fmt.Fprintf(t.Out, "held, because %s; to serve it anyway, run choir model release %s --version %d\n",
			v.Held, v.Model, v.Version)
	case v.Forced:
		fmt.Fprintf(t.Out, "same model as the held release %d, released by %s\n", v.From, v.By)
	case v.From > 0:
		fmt.Fprintf(t.Out, "same model as release %d, restored by %s\n", v.From,
			cmp.Or(v.By, "a recall"))
	}
	if v.Recall != nil {
		v.Recall.print(t.Out)
	} else if v.Canary != nil {
		if err := v.Canary.print(t, v); err != nil {
			return err
		}
	}
	if v.TrainerCode != "" {
		fmt.Fprintln(t.Out, "trainer code:", v.TrainerCode)
	}
	if v.Deleted {
		fmt.Fprintln(t.Out, "the release's files were deleted")
	}
	if err := v.printVariants(t); err != nil {
		return err
	}
	for _, line := range v.Standing.Lines() {
		fmt.Fprintln(t.Out, line)
	}
	return printFleet(t.Out, r.Fleet)
}

// codeOf returns the source files of a release's trainer, or nil if the release names none.
func codeOf(
	ctx context.Context, f *client.Federation, r *choirv1.Release,
) (trainercode.Files, error) {
	r, err := f.ReleaseWithSettings(ctx, &choirv1.ReleaseRef{Model: r.Model, Version: r.Version})
	if err != nil || len(r.GetAlgorithm()) == 0 {
		return nil, err
	}
	s, err := jobspec.Settings(&choirv1.JobSpec{Name: r.Job, Algorithm: r.Algorithm})
	if err != nil {
		return nil, err
	}
	return s.TrainerCode.Files, nil
}

func (r *releaseView) printVariants(t *cli.Terminal) (err error) {
	title := "QUALITY"
	if len(r.Variants) > 0 && r.Variants[0].Metrics.First() != nil {
		title = strings.ToUpper(r.Variants[0].Metrics.First().Title)
	}
	unit := "ROWS"
	if r.Baskets != nil {
		unit = strings.ToUpper(r.Baskets.Log().Unit + "s")
	}
	tab := cli.NewTable("VARIANT", "BYTES", title, "PUBLISHED", "DIGEST", "NODES", unit)
	var agreements []string
	for _, x := range r.Variants {
		published := "yes"
		if !x.Published {
			published = "no: " + x.Reason
		}
		for _, f := range x.Metrics.Figures {
			if f.Key == gate.AgreementKey {
				agreements = append(agreements, x.Name+" "+metricfmt.Text(f))
			}
		}
		var nodes any = int64(x.Metrics.Nodes)
		// A node count of 0 means that a coordinator evaluated the variant, so show a dash.
		if x.Metrics.Nodes == 0 {
			nodes = "-"
		}
		tab.Add(x.Name, x.Bytes, metricfmt.Text(x.Metrics.First()), published, x.Digest, nodes,
			int64(x.Metrics.Examples))
	}
	if err := tab.Print(t.Out, "no variants"); err != nil || len(r.Variants) == 0 || r.Baskets != nil {
		return err
	}
	if agreements != nil {
		fmt.Fprintf(t.Out, "%s: %s\n", gate.AgreementTitle, strings.Join(agreements, ", "))
	}
	if r.Variants[0].Synthetic {
		_, err = fmt.Fprintln(t.Out, metricfmt.SyntheticNote)
		return err
	}
	if others := r.Variants[0].Metrics.Others(); others != "" {
		fmt.Fprintf(t.Out, "%s: %s\n", r.Variants[0].Name, others)
	}
	if r.Basis != "" {
		_, err = fmt.Fprintf(t.Out, "the metrics above are pooled over nodes\n%s\n", r.Basis)
	}
	return err
}
