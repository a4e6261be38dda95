package main

import (
	"cmp"
	"context"
	"encoding/hex"
	"fmt"
	"strings"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/cmd/choir/internal/client"
	"choir.example/cmd/choir/internal/compression"
	"choir.example/cmd/choir/internal/quality"
	choirv1 "choir.example/proto/choir/v1"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// modelCommand is `choir model`.
type modelCommand struct {
	List     modelList           `cmd:"" help:"List releases."`
	Show     modelShow           `cmd:"" help:"Show a release, its variants, and what nodes serve."`
	Pull     modelPull           `cmd:"" help:"Fetch a variant of a release."`
	Export   modelExport         `cmd:"" help:"Write a model as safetensors or ONNX, for other programs."`
	Push     modelPush           `cmd:"" help:"Release a model that was trained elsewhere."`
	Compress compression.Command `cmd:"" help:"Make and measure a model's small variants, without a cluster."`
	Promote  modelPromote        `cmd:"" help:"Give a release to all nodes that some of them got first."`
	Rollback modelRollback       `cmd:"" help:"Give nodes an earlier release's model again."`
	Recall   modelRecall         `cmd:"" help:"Make all nodes stop serving a release and destroy it."`
	Delete   modelDelete         `cmd:"" help:"Delete the files of a release."`
	Describe modelDescribe       `cmd:"" help:"Show an architecture's layers, parameters, operations and size."`
}

// modelList is `choir model list`.
type modelList struct{ listFlags }

// Help is the text of --help.
func (modelList) Help() string { return "Example: choir model list" }

// releaseView is a release for programs.
type releaseView struct {
	Model    string        `json:"model"`
	Version  uint64        `json:"version"`
	Job      string        `json:"job"`
	Round    uint64        `json:"round"`
	Deleted  bool          `json:"deleted,omitempty"` // the files were deleted, but not the record
	Recalled bool          `json:"recalled,omitempty"`
	Recall   *recallView   `json:"recall,omitempty"` // only in model show
	From     uint64        `json:"from,omitempty"`   // earlier release whose model it has
	By       string        `json:"by,omitempty"`     // operator who ordered it
	Canary   *canaryView   `json:"canary,omitempty"` // null: all nodes get it
	Variants []variantView `json:"variants"`
	Fleet    []groupView   `json:"fleet,omitempty"` // which releases of the model the nodes serve
}

type variantView struct {
	Name      string          `json:"name"`
	Digest    string          `json:"digest"`
	Bytes     uint64          `json:"bytes"`
	Published bool            `json:"published"`
	Reason    string          `json:"reason,omitempty"`
	Metrics   quality.Quality `json:"metrics"`
	MadeUp    bool            `json:"made_up,omitempty"` // the metrics are of made-up rows
}

// madeUpNote explains the figures of a private job without a public validation set.
const madeUpNote = "figures of made-up rows tell how close a variant is to float32, " +
	"not how good the model is"

func newReleaseView(r *choirv1.Release) releaseView {
	v := releaseView{Model: r.Model, Version: r.Version, Job: r.Job, Round: r.Round,
		Deleted: r.Deleted, Recalled: r.Recalled > 0, From: r.From, By: r.By,
		Variants: append([]variantView{}, newVariantViews(r.Variants)...)}
	if r.Canary != nil {
		v.Canary = newCanaryView(r.Canary)
	}
	for _, g := range r.Fleet {
		v.Fleet = append(v.Fleet, groupView{newUptakeView(g.Uptake), g.Nodes, g.Away, g.Names})
	}
	return v
}

func newVariantViews(variants []*choirv1.Variant) (views []variantView) {
	for _, x := range variants {
		views = append(views, variantView{x.Name, hex.EncodeToString(x.Blob), x.Bytes, x.Published,
			x.Reason, quality.Of(x.Evaluation), x.MadeUp})
	}
	return views
}

// Run lists releases.
func (c *modelList) Run(ctx context.Context, t *cli.Terminal) error {
	_, err := listing[*choirv1.Release, releaseView]{
		key: "releases", none: "no releases", get: (*client.Federation).Releases, row: newReleaseView,
		head: []string{"MODEL", "VERSION", "JOB", "ROUND", "VARIANTS"},
		cells: func(r releaseView) []any {
			return []any{r.Model, r.Version, r.Job, r.Round, r.variants()}
		},
	}.print(ctx, t, c.listFlags)
	return err
}

// variants names the published variants.
func (r *releaseView) variants() string {
	if r.Recalled {
		return "recalled"
	}
	if r.Deleted {
		return "deleted"
	}
	var published []string
	for _, v := range r.Variants {
		if v.Published {
			published = append(published, v.Name)
		}
	}
	if r.Canary != nil {
		published = append(published, fmt.Sprintf("(%d%% of the nodes)", r.Canary.Percent))
	}
	return strings.Join(published, " ")
}

// releaseName names a release; version 0 is the newest.
type releaseName struct {
	client.ContextFlag
	Name    string `arg:"" help:"The model's name."`
	Version uint64 `help:"The release's version; 0 is the newest." default:"0"`
}

func (n releaseName) get(
	ctx context.Context, t *cli.Terminal,
) (*client.Federation, *choirv1.Release, error) {
	return n.ask(ctx, t, false)
}

// ask is get. With fleet it also asks which releases the nodes serve.
func (n releaseName) ask(
	ctx context.Context, t *cli.Terminal, fleet bool,
) (*client.Federation, *choirv1.Release, error) {
	f, err := n.Open(t)
	if err != nil {
		return nil, nil, err
	}
	r, err := f.Operators().GetRelease(ctx, &choirv1.ReleaseRequest{Model: n.Name, Version: n.Version,
		Fleet: fleet})
	if status.Code(err) == codes.NotFound {
		return nil, nil, cli.WithHint(client.Explain(err), "choir model list shows the releases")
	}
	return f, r, client.Explain(err)
}

// modelShow is `choir model show`.
type modelShow struct {
	releaseName
	cli.OutputFlag
}

// Help is the text of --help.
func (modelShow) Help() string { return "Example: choir model show purchase -o json" }

// Run shows a release.
func (c *modelShow) Run(ctx context.Context, t *cli.Terminal) error {
	f, r, err := c.ask(ctx, t, true)
	if err != nil {
		return err
	}
	v := newReleaseView(r)
	if v.Recalled {
		if v.Recall, err = findRecall(ctx, f, r.Model, r.Version, variantBlobs(r)); err != nil {
			return err
		}
	}
	if c.JSON() {
		return cli.PrintJSON(t.Out, v)
	}
	fmt.Fprintf(t.Out, "%s, release %d: round %d of job %s\n", v.Model, v.Version, v.Round, v.Job)
	if v.From > 0 {
		fmt.Fprintf(t.Out, "the model of release %d, brought back by %s\n", v.From,
			cmp.Or(v.By, "a recall"))
	}
	if v.Recall != nil {
		v.Recall.print(t.Out)
	} else if v.Canary != nil {
		if err := v.Canary.print(t, v); err != nil {
			return err
		}
	}
	if v.Deleted {
		fmt.Fprintln(t.Out, "its files are deleted")
	}
	if err := v.printVariants(t); err != nil {
		return err
	}
	return printFleet(t.Out, r.Fleet)
}

func (r *releaseView) printVariants(t *cli.Terminal) (err error) {
	title := "QUALITY"
	if len(r.Variants) > 0 && r.Variants[0].Metrics.First() != nil {
		title = strings.ToUpper(r.Variants[0].Metrics.First().Title)
	}
	tab := cli.NewTable("VARIANT", "BYTES", title, "PUBLISHED", "DIGEST")
	for _, x := range r.Variants {
		published := "yes"
		if !x.Published {
			published = "no: " + x.Reason
		}
		tab.Add(x.Name, x.Bytes, quality.Text(x.Metrics.First()), published, x.Digest)
	}
	if err := tab.Print(t.Out, "no variants"); err != nil || len(r.Variants) == 0 {
		return err
	}
	if r.Variants[0].MadeUp {
		_, err = fmt.Fprintln(t.Out, madeUpNote)
		return err
	}
	if others := r.Variants[0].Metrics.Others(); others != "" {
		_, err = fmt.Fprintf(t.Out, "%s: %s\n", r.Variants[0].Name, others)
	}
	return err
}

// modelPull is `choir model pull`.
type modelPull struct {
	releaseName
	cli.OutputFlag
	Variant string `help:"The variant: ${enum}." enum:"float32,int8,pruned-int8,student,student-int8" default:"int8"`
	To      string `help:"File to write. Default: NAME-vVERSION-VARIANT.safetensors here." placeholder:"FILE" type:"path"`
	Force   bool   `help:"Overwrite an existing file."`
}

// Help is the text of --help.
func (modelPull) Help() string {
	return `Writes a safetensors file. Its metadata hold the schema and the statistics that a prediction
needs. Its digest is the one in the audit log.

Example: choir model pull purchase --variant int8`
}

// Run fetches a variant.
func (c *modelPull) Run(ctx context.Context, t *cli.Terminal) error {
	f, r, err := c.get(ctx, t)
	if err != nil {
		return err
	}
	body, v, err := fetchVariant(ctx, t, f, r, c.Variant)
	if err != nil {
		return err
	}
	path := c.To
	if path == "" {
		path = fmt.Sprintf("%s-v%d-%s.safetensors", r.Model, r.Version, v.Name)
	}
	if err := cli.WriteNew(path, body, c.Force); err != nil {
		return err
	}
	warnNotONNX(t, path)
	if c.JSON() {
		return cli.PrintJSON(t.Out, map[string]any{"file": path, "model": r.Model, "version": r.Version,
			"variant": v.Name, "bytes": len(body), "digest": hex.EncodeToString(v.Blob)})
	}
	_, err = fmt.Fprintf(t.Out, "%s: %s, release %d, %s, %d bytes, digest %x\n", path, r.Model,
		r.Version, v.Name, len(body), v.Blob)
	return err
}

// fetchVariant fetches a published variant and checks it against its digest.
func fetchVariant(
	ctx context.Context, t *cli.Terminal, f *client.Federation, r *choirv1.Release, name string,
) ([]byte, *choirv1.Variant, error) {
	var v *choirv1.Variant
	for _, x := range r.Variants {
		if x.Name == name {
			v = x
		}
	}
	switch {
	case r.Recalled > 0:
		return nil, nil, cli.WithHint(fmt.Errorf("release %d of %s was recalled", r.Version, r.Model),
			"choir model list shows which releases still have files")
	case r.Deleted:
		return nil, nil, cli.WithHint(fmt.Errorf("the files of release %d of %s were deleted", r.Version,
			r.Model), "choir model list shows which releases still have files")
	case v == nil:
		return nil, nil, cli.WithHint(fmt.Errorf("release %d of %s has no variant %s", r.Version, r.Model,
			name), "choir model show "+r.Model+" lists the variants")
	case !v.Published:
		return nil, nil, cli.WithHint(fmt.Errorf("variant %s of release %d of %s was not published: %s",
			name, r.Version, r.Model, v.Reason), unpublishedHint(r))
	}
	body, err := f.Blob(ctx, t, v.Blob, "fetching "+r.Model+" "+name)
	return body, v, err
}

// unpublishedHint is the hint for a variant that was not published.
func unpublishedHint(r *choirv1.Release) string {
	variants := newVariantViews(r.Variants)
	for _, v := range variants {
		if v.Published {
			return "use another variant, such as --variant " + v.Name
		}
	}
	return "no variant was published; " + withheldHint(r.Job, variants)
}

// modelDelete is `choir model delete`.
type modelDelete struct {
	client.ContextFlag
	cli.OutputFlag
	Name    string `arg:"" help:"The model's name."`
	Version uint64 `help:"Which release." required:"" placeholder:"N"`
	Yes     bool   `help:"Do not ask for confirmation."`
}

// Help is the text of --help.
func (modelDelete) Help() string {
	return `Deletes the files of a release on all coordinators. The release's record and version number stay,
and nodes that have the files keep serving them; choir model recall takes a release from them.

Example: choir model delete purchase --version 3 --yes`
}

// Run deletes the release.
func (c *modelDelete) Run(ctx context.Context, t *cli.Terminal) error {
	f, err := c.Open(t)
	if err != nil {
		return err
	}
	if r, err := f.Operators().GetRelease(ctx, &choirv1.ReleaseRequest{Model: c.Name,
		Version: c.Version, Fleet: true}); err != nil {
		return client.Explain(err)
	} else if r.Version == c.Version {
		warnStillServed(t.Err, r)
	}
	if err := cli.Confirm(t, c.Yes,
		fmt.Sprintf("delete the files of %s, release %d?", c.Name, c.Version)); err != nil {
		return err
	}
	if _, err := f.Upkeep().DeleteRelease(ctx,
		&choirv1.DeleteReleaseRequest{Model: c.Name, Version: c.Version}); err != nil {
		return client.Explain(err)
	}
	return c.Tell(t, t.Err, map[string]any{"model": c.Name, "version": c.Version, "deleted": true},
		"the files of %s, release %d, are deleted", c.Name, c.Version)
}
