package modelcmd

import (
	"cmp"
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"io"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/cmd/choir/internal/client"
	"choir.example/cmd/choir/internal/commands/jobcmd"
	"choir.example/cmd/choir/internal/encoderloader"
	"choir.example/cmd/choir/internal/jobfile"
	"choir.example/cmd/choir/internal/modelfile"
	"choir.example/cmd/choir/internal/rowsfile"
	"choir.example/cmd/choir/internal/view"
	"choir.example/cmd/choir/internal/workflow/modelcompress"
	"choir.example/internal/data/schemas"
	"choir.example/internal/job/jobspec"
	"choir.example/internal/job/mechanism"
	"choir.example/internal/rpc"
	"choir.example/internal/usererr"
	"choir.example/model"
	choirv1 "choir.example/proto/choir/v1"
)

// defaultImportPrune is the default percentage of weights that are removed to build the pruned-int8
// variant of an imported model.
const defaultImportPrune cli.Percent = 50

const plainPushHint = "pass public rows with --validation FILE, so that nodes do not evaluate " +
	"the model; or, to let the coordinators read each node's evaluation, add --plain"

// pushCommand is `choir model push`.
type pushCommand struct {
	client.ContextFlag
	cli.OutputFlag
	File       string       `arg:"" optional:"" help:"A float32 model: an .onnx, XGBoost or LightGBM file (with --schema), a .safetensors file from choir train --out, or a .safetensors file from another program (with --like). Omit it with --teacher-outputs." type:"path"`
	Name       string       `help:"Name to release the model under. Default: the name of the --like model, or of the file's schema." placeholder:"MODEL" identifier:""`
	Like       string       `help:"Use the architecture, schema and statistics of this existing release for the weights in the file." placeholder:"RELEASE" identifier:""`
	Schema     string       `help:"For an imported model or --teacher-outputs: the schema of the model's input rows. An ONNX graph also requires --validation." placeholder:"FILE" type:"path"`
	Validation string       `help:"Public rows to evaluate the variants on. Default: nodes evaluate the variants on their own rows." placeholder:"FILE" type:"path"`
	Canary     cli.Percent  `help:"Roll out to this share of the nodes first, such as 10%. Default: all nodes." placeholder:"SHARE" group:"Release:"`
	Alert      *float64     `help:"Flag a prediction as an alert at or above this probability; 0 disables alerts. Default: the value in the model file, or else the value of the served release." placeholder:"P" group:"Release:"`
	Unsure     *float64     `help:"Abstain from predicting a class if the highest probability is below this value; 0 never abstains. Default: the value in the model file, or else the value of the served release." placeholder:"P" group:"Release:"`
	Prune      *cli.Percent `help:"Also release pruned-int8 with this share of the weights removed; 0% skips it. Default: as in the served release, or 50% for the first release of an .onnx file." placeholder:"SHARE" group:"Release:"`
	Plain      bool         `help:"Let the coordinators read each node's evaluation of the model. Default: nodes use secure aggregation."`
	jobfile.UnmaskFlag
	modelfile.ParityFlags
	StudentFlags
	rowsfile.Flags

	encoders encoderloader.Files // text encoders embedded in the model file
}

// Help returns the detailed text for --help.
func (pushCommand) Help() string {
	return `The coordinators build the variants, evaluate them, and release those that pass the
default quality gates. This runs as a job without training rounds, and the command waits for it to
finish. The audit log records the operator. A model is held, and the command fails, if it is clearly
worse than the served release or the baseline, or cannot be compared; see choir model release.

If the policy requires approval, the job waits until an officer runs choir job approve. Without
--validation, nodes evaluate the model and mask their results. If they cannot, the push needs
--plain.

An .onnx, XGBoost or LightGBM file is converted to choir's own layers or trees; see
docs/how-to/import-models.md. An ONNX graph receives the schema's raw values, by name or in column
order, and pixels from 0 to 255. Its outputs are treated as logits unless it ends in a sigmoid or
softmax. --answers checks that the imported model reproduces the original's predictions.

The student is distilled on the --public rows. choir model compress builds the same variants
locally, from any number of rows; see its --help. With --teacher-outputs, the student is trained
locally and released as the model.

A safetensors file written by PyTorch or another framework requires --like, for example --like
purchase, or purchase@3 for a specific version. The file must contain that model's tensors in
float32, either with the same names or with shapes that identify them. The model must have been
trained on features that were standardised in the same way as in that release.

Example: choir model push shop.onnx --name purchase --schema shop.yaml --validation public.csv --answers answers.npy`
}

// Run pushes the model and waits for its release.
func (c *pushCommand) Run(ctx context.Context, t *cli.Terminal) error {
	if err := c.StudentFlags.check(c.File); err != nil {
		return err
	}
	f, err := c.Open(t)
	if err != nil {
		return err
	}
	p := jobfile.Pushed{Canary: c.Canary, Validation: c.Validation, Stderr: t.Err}
	if p.Format, p.CSV, err = c.ReadOptions(""); err != nil {
		return err
	}
	if p.Model, err = c.loadModel(ctx, t); err != nil {
		return err
	}
	if err := c.applyToPush(&p, modelfile.IsImported(c.File)); err != nil {
		return err
	}
	p.Name = cmp.Or(c.Name, p.Model.Name)
	served, err := servedRelease(ctx, f, p.Name)
	if err != nil {
		return err
	}
	if c.Canary > 0 && served == nil {
		return usererr.Usage(p.Name+" has no earlier release that the other nodes could keep",
			"omit --canary")
	}
	if err := c.resolveSettings(ctx, t, f, &p, served); err != nil {
		return err
	}
	if p.Masks, err = c.requiredMasks(ctx, t, f); err != nil {
		return err
	}
	byDefault := c.Validation == "" && !p.Masks.On && !c.Plain && !c.Unmask
	if byDefault && c.Canary > 0 {
		return usererr.WithHint(errors.New("nodes mask their evaluations by default, but a masked "+
			"job cannot have a canary"), plainPushHint)
	} else if byDefault {
		p.Masks = mechanism.MasksOf(mechanism.Privacy{Updates: mechanism.Masked})
	}
	req, file, err := p.Job()
	if hint := rowsfile.Hint(err); hint != "" {
		return usererr.WithHint(err, hint)
	} else if err != nil {
		return err
	}
	if err := c.sendEncoders(ctx, t, f, req.Spec, p.Model.Schema); err != nil {
		return err
	}
	req.Unmask = c.Unmask
	req.MaskedByDefault = byDefault
	reply, err := pushJob(ctx, f, req, file)
	switch {
	case rpc.Reason(err) == rpc.CannotMask:
		return usererr.WithHint(client.Explain(err), plainPushHint)
	case rpc.Reason(err) == rpc.Unmasks:
		return usererr.WithHint(client.Explain(err), "pass public rows with --validation FILE, so that "+
			"nodes do not evaluate the model; or, if their owners accept this, add --unmask")
	case status.Code(err) == codes.AlreadyExists:
		return usererr.WithHint(fmt.Errorf("%s was already pushed by job %s",
			cmp.Or(c.File, c.TeacherOutputs), req.Spec.Name),
			pushedHint(ctx, f, req.Spec, served))
	case err != nil:
		return client.Explain(err)
	}
	client.PrintWarnings(t.Err, f.Reader.Address(reply.Offers, reply.Warnings...))
	if c.Validation == "" {
		fmt.Fprintf(t.Err, "note: the model is evaluated on nodes, so the push waits until %d nodes "+
			"have rows with schema %s\n", req.Spec.MinimumCohort, p.Model.Schema.Name)
		if !p.Model.Problem().UsesLog() {
			fmt.Fprintf(t.Err, "hint: if the nodes have no such rows, run choir job stop %s, and push "+
				"again with --validation FILE\n", reply.Name)
		}
	}
	watch := jobcmd.WatchCommand{ContextFlag: c.ContextFlag, OutputFlag: c.OutputFlag,
		Name: reply.Name}
	if err := watch.Run(ctx, t); err != nil {
		return err
	}
	_, r, err := pushedRelease(ctx, f, req.Spec)
	if r != nil {
		c.printRollout(t.Err, r)
		c.printParityNote(t.Err, r)
		warnOfMissingVariants(t.Err, r, served)
	}
	return err
}

// sendEncoders uploads the model's text encoders, unless the coordinators already have them. An
// encoder that is not embedded in the model file is looked up by name, and must match the digest in
// the model.
func (c *pushCommand) sendEncoders(
	ctx context.Context, t *cli.Terminal, f *client.Federation, spec *choirv1.JobSpec,
	s *schemas.Schema,
) error {
	return f.SendEncoders(ctx, spec, func(e jobspec.Encoder) (_ []byte, err error) {
		digest := hex.EncodeToString(e.Blob[:])
		if c.encoders.Bytes[digest] == nil {
			_, c.encoders, err = encoderloader.Resolve(ctx, t, s, ".")
		}
		return c.encoders.Bytes[digest], err
	}, t.Err)
}

// printParityNote warns that the nodes' predictions may differ slightly from those of the model
// before it was imported. The --answers flag verifies only the float32 variant, but nodes serve the
// int8 variant by default. The note is printed only if --answers was used and an int8 variant is
// published.
func (c *pushCommand) printParityNote(w io.Writer, r *choirv1.Release) {
	for _, v := range r.Variants {
		if c.Answers != "" && v.Published && v.Name == model.VariantInt8 {
			fmt.Fprintln(w, "note: the original model was compared with the float32 variant, but nodes "+
				"serve the int8 variant by default, and its predictions differ slightly\nhint: to get the "+
				"original's predictions, set variant: float32 in each node's configuration")
		}
	}
}

// requiredMasks returns the secure aggregation settings that the privacy policy requires when nodes
// evaluate the model. If --validation is given, nodes do not evaluate the model, and the result is
// the zero value.
func (c *pushCommand) requiredMasks(
	ctx context.Context, t *cli.Terminal, f *client.Federation,
) (none mechanism.Masks, err error) {
	if c.Validation != "" {
		return none, nil
	}
	p, err := f.Officers().GetPolicy(ctx, &choirv1.PolicyRequest{})
	switch {
	case err != nil || p.HideAmong == 0:
		return none, client.Explain(err)
	case c.Canary > 0:
		return none, usererr.WithHint(
			errors.New("an officer requires secure aggregation, and a masked job cannot have a canary"),
			"pass public rows with --validation FILE, so that nodes do not have to evaluate the model")
	}
	fmt.Fprintf(t.Err, "an officer requires secure aggregation, so nodes evaluate the model with %v\n",
		client.RequiredMasks(p))
	return mechanism.Masks{On: true, HideAmong: int(p.HideAmong), Colluders: int(p.Colluders)}, nil
}

// pushJob submits the job that evaluates and releases a pushed model. If a deleted job had the same
// name, pushJob adds a numeric suffix, because such a name cannot be reused.
func pushJob(
	ctx context.Context, f *client.Federation, req *choirv1.SubmitJobRequest, file []byte,
) (*choirv1.SubmitJobReply, error) {
	for name, n := req.Spec.Name, 2; ; n++ {
		reply, err := f.Push(ctx, req, file)
		if status.Code(err) != codes.AlreadyExists {
			return reply, err
		}
		_, gone := f.Operators().GetJob(ctx, &choirv1.GetJobRequest{Name: req.Spec.Name})
		if status.Code(gone) != codes.NotFound {
			return nil, err
		}
		req.Spec.Name = fmt.Sprintf("%s-%d", name, n)
	}
}

// servedRelease returns the newest release of a model that was rolled out to all nodes, or nil if
// there is none.
func servedRelease(
	ctx context.Context, f *client.Federation, name string,
) (served *choirv1.Release, err error) {
	all, err := f.Releases(ctx)
	for _, r := range all {
		if r.Model == name && r.Canary == nil && r.Version > served.GetVersion() &&
			view.AnyPublished(view.Variants(r.Variants)) {
			served = r
		}
	}
	return served, client.Explain(err)
}

// resolveSettings sets the pushed model's prediction thresholds and the percentage of weights to
// prune. Flags override the model file, and the model file overrides the currently served release
// (`served`, which may be nil).
func (c *pushCommand) resolveSettings(
	ctx context.Context, t *cli.Terminal, f *client.Federation, p *jobfile.Pushed,
	served *choirv1.Release,
) error {
	m := p.Model
	if served.GetDeleted() {
		fmt.Fprintf(t.Err, "warning: the files of release %d were deleted, so the new release does not "+
			"inherit that release's settings (alert, unsure, unseen)\n",
			served.Version)
	} else if served != nil {
		old, err := fetchFloat32(ctx, t, f, served)
		if err != nil {
			return err
		}
		m.Alert, m.Unsure = cmp.Or(m.Alert, old.Alert), cmp.Or(m.Unsure, old.Unsure)
		m.Unseen = cmp.Or(m.Unseen, old.Unseen)
	}
	prune := cli.Percent(served.GetPrunePercent())
	if served == nil && modelfile.IsImported(c.File) {
		prune = defaultImportPrune
	}
	if !modelcompress.HasWeights(m) {
		prune = 0
	}
	m.Alert, m.Unsure = *cmp.Or(c.Alert, &m.Alert), *cmp.Or(c.Unsure, &m.Unsure)
	p.Prune = *cmp.Or(c.Prune, &prune)
	if err := m.Thresholds.Check(); err != nil {
		return usererr.Usage("--"+err.Error(), "")
	}
	return nil
}

func fetchFloat32(
	ctx context.Context, t *cli.Terminal, f *client.Federation, r *choirv1.Release,
) (*model.Model, error) {
	body, _, err := fetchVariant(ctx, t, f, r, model.VariantFloat32)
	if err != nil {
		return nil, err
	}
	m, err := model.Decode(body)
	if err != nil {
		return nil, fmt.Errorf("release %d of %s: %w", r.Version, r.Model, err)
	}
	return m, nil
}
