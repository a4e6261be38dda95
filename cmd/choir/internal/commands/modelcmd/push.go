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
	"choir.example/internal/data/schemas"
	"choir.example/internal/job/jobspec"
	"choir.example/internal/job/mechanism"
	"choir.example/internal/usererr"
	"choir.example/internal/workflow/modelcompress"
	"choir.example/model"
	choirv1 "choir.example/proto/choir/v1"
)

// defaultImportPrune is the share of an imported model's weights that pruned-int8 drops.
const defaultImportPrune cli.Percent = 50

// pushCommand is `choir model push`.
type pushCommand struct {
	client.ContextFlag
	cli.OutputFlag
	File       string       `arg:"" optional:"" help:"A float32 model: an .onnx file or one of XGBoost or LightGBM, with --schema; or a .safetensors file of choir train --out, or of another program with --like. None with --teacher-outputs." type:"path"`
	Name       string       `help:"Name to release it under. Default: that of --like, or of the file's schema." placeholder:"MODEL" identifier:""`
	Like       string       `help:"The release that says what the file's tensors are: its architecture, schema and statistics." placeholder:"RELEASE" identifier:""`
	Schema     string       `help:"For an imported model or --teacher-outputs: the schema of the rows that the model reads. A graph needs --validation." placeholder:"FILE" type:"path"`
	Validation string       `help:"Public rows to measure the variants on. Default: nodes measure them on their own rows." placeholder:"FILE" type:"path"`
	Canary     cli.Percent  `help:"Give it to this share of the nodes first, such as 10%. Default: all nodes." placeholder:"SHARE"`
	Alert      *float64     `help:"Probability from which an answer is an alert; 0 for none. Default: that of the file, or of the served release." placeholder:"P"`
	Unsure     *float64     `help:"Probability below which an answer names no class; 0 for none. Default: that of the file, or of the served release." placeholder:"P"`
	Prune      *cli.Percent `help:"Also release pruned-int8, without this share of the weights; 0% for none. Default: as in the served release; 50% for a first .onnx file." placeholder:"SHARE"`
	modelfile.ParityFlags
	StudentFlags
	rowsfile.Flags

	encoders encoderloader.Files // that the model's file carries
}

// Help is the text of --help.
func (pushCommand) Help() string {
	return `Coordinators make the variants, measure them, and release those within the usual gates. This runs
as a job of no rounds, which the command follows to its end. The audit log names the operator.
A model that measures worse than the served release is published too, with a warning.
If the policy asks for an approval, the job waits for an officer's choir job approve. If it
requires masks, nodes mask their measurements.

An .onnx file, or the model file of XGBoost or LightGBM, is imported into choir's own layers or
trees; see docs/how-to/import-models.md. The graph gets the
schema's raw values, by name or in column order, and pixels from 0 to 255. Its outputs are logits
unless it ends in a sigmoid or softmax. --answers proves that it answers as it did at home.

The student learns from --public rows; see choir model compress --help, which makes the same
variants here, and from any number of rows. With --teacher-outputs, the student is made here and
released as the model.

PyTorch and others write their tensors with safetensors. Such a file needs --like purchase, or
purchase@3 for a version. It has that model's tensors in float32, with their names or in shapes that
tell them apart. The model must have learnt from features standardised like the release's.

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
	if err := c.resolveSettings(ctx, t, f, &p, served); err != nil {
		return err
	}
	if p.Masks, err = c.requiredMasks(ctx, t, f); err != nil {
		return err
	}
	if err := p.NegotiateZone(ctx, f); err != nil {
		return client.Explain(err)
	}
	if err := p.NegotiateGates(ctx, f); err != nil {
		return client.Explain(err)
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
	reply, err := pushJob(ctx, f, req, file)
	switch {
	case status.Code(err) == codes.AlreadyExists:
		return usererr.WithHint(fmt.Errorf("%s was pushed before, by job %s",
			cmp.Or(c.File, c.TeacherOutputs), req.Spec.Name),
			pushedHint(ctx, f, req.Spec, served))
	case err != nil:
		return client.Explain(err)
	}
	if c.Validation == "" {
		fmt.Fprintf(t.Err, "note: nodes measure the model, so the push waits until %d of them have "+
			"rows of schema %s\nhint: if they have none, run choir job stop %s, and push again with "+
			"--validation FILE\n", req.Spec.MinimumCohort, p.Model.Schema.Name, reply.Name)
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
		warnOfRegression(t.Err, r, served)
	}
	return err
}

// sendEncoders uploads the model's encoders, unless the coordinators have them. One that the file
// does not carry is looked up by its name, and must have the model's digest.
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

// printParityNote says that nodes serve another variant than the one that --answers has checked.
func (c *pushCommand) printParityNote(w io.Writer, r *choirv1.Release) {
	for _, v := range r.Variants {
		if c.Answers != "" && v.Published && v.Name == model.VariantInt8 {
			fmt.Fprintln(w, "note: the original was compared with float32; nodes serve int8 by default, "+
				"whose answers differ a little\nhint: for the original's answers, set variant: float32 "+
				"in each node's configuration")
		}
	}
}

// requiredMasks returns the masks that the policy requires of the nodes' measurements, if they make
// any.
func (c *pushCommand) requiredMasks(
	ctx context.Context, t *cli.Terminal, f *client.Federation,
) (none mechanism.Masks, err error) {
	if c.Validation != "" {
		return none, nil
	}
	p, err := f.Officers().GetPolicy(ctx, &choirv1.PolicyRequest{})
	switch {
	case status.Code(err) == codes.Unimplemented: // older coordinators have no policy
		return none, nil
	case err != nil || p.HideAmong == 0:
		return none, client.Explain(err)
	case c.Canary > 0:
		return none, usererr.WithHint(
			errors.New("an officer requires masks, and a masked job has no canary"),
			"give public rows with --validation FILE, so that nodes measure nothing")
	}
	fmt.Fprintf(t.Err, "an officer requires masks, so nodes measure the model with %v\n",
		client.RequiredMasks(p))
	return mechanism.Masks{On: true, HideAmong: int(p.HideAmong), Colluders: int(p.Colluders)}, nil
}

// pushJob submits the job of a push. The name of a deleted job stays taken, so a push that repeats
// a deleted one gets a number.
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

// servedRelease returns the newest release of a model that went to all nodes, nil if there is none.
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

// resolveSettings takes thresholds and pruning from the flags, or else from the file, or else from
// the served release, which may be nil.
func (c *pushCommand) resolveSettings(
	ctx context.Context, t *cli.Terminal, f *client.Federation, p *jobfile.Pushed,
	served *choirv1.Release,
) error {
	m := p.Model
	if served.GetDeleted() {
		fmt.Fprintf(t.Err, "warning: the files of release %d are deleted, so its alert, unsure and "+
			"unseen are not kept\n",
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
