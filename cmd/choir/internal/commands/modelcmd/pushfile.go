package modelcmd

import (
	"context"
	"fmt"
	"os"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/cmd/choir/internal/modelfile"
	"choir.example/cmd/choir/internal/workflow/modelcompress"
	"choir.example/internal/job"
	"choir.example/internal/usererr"
	"choir.example/model"
)

func (c *pushCommand) source() modelfile.Source {
	return modelfile.Source{Serves: true, Schema: c.Schema, Validation: c.Validation,
		ParityFlags: c.ParityFlags, Flags: c.Flags, Encoders: &c.encoders}
}

// loadImported reads a model that another program created, such as an ONNX file. It is also used
// for any other model file if the user passed --schema, --answers or --codes.
func (c *pushCommand) loadImported(ctx context.Context, t *cli.Terminal) (*model.Model, error) {
	if c.Like != "" {
		return nil, usererr.Usage("--like applies only to a .safetensors file; use --schema for an "+
			".onnx file",
			"to use --like, also omit --answers and --codes")
	}
	m, _, err := c.source().Load(ctx, t, c.File)
	if err == nil && m.Quantised != nil {
		return nil, c.errInt8()
	}
	return m, err
}

func (c *pushCommand) errInt8() error {
	return usererr.WithHint(fmt.Errorf("%s has int8 weights; expected float32", c.File),
		"push the original float32 file; the coordinators quantise it themselves")
}

// loadModel reads the model file. If the --like flag names a release, only the parameters come from
// the file, and everything else comes from that release.
func (c *pushCommand) loadModel(ctx context.Context, t *cli.Terminal) (*model.Model, error) {
	if c.TeacherOutputs != "" && c.Like != "" {
		return nil, usererr.Usage("--like applies only to a .safetensors file; use --schema with "+
			"--teacher-outputs",
			"")
	} else if c.TeacherOutputs != "" {
		return c.distil(ctx, t)
	}
	if modelfile.IsImported(c.File) || c.Schema != "" || c.Given() {
		return c.loadImported(ctx, t)
	}
	body, err := os.ReadFile(c.File)
	if err != nil {
		return nil, usererr.FileError("model", err)
	}
	if body, err = c.encoders.Detach(body); err != nil {
		return nil, fmt.Errorf("%s: %w", c.File, err)
	}
	m, err := model.DecodeAny(body)
	switch {
	case err == nil && m.Quantised != nil:
		return nil, c.errInt8()
	case err == nil && m.Schema != nil && c.Like != "":
		return nil, usererr.Usage(fmt.Sprintf("--like applies only to a file without a schema, but "+
			"%s has one",
			c.File), "")
	case err == nil && m.Schema != nil:
		return m, nil
	case c.Like == "" && err != nil && !modelfile.IsForeignSafetensors(body):
		return nil, fmt.Errorf("%s: %w", c.File, err)
	case c.Like == "":
		return nil, usererr.WithHint(fmt.Errorf("%s has no schema, so the model's input columns "+
			"are unknown", c.File),
			"specify a release with the same architecture and schema, such as --like purchase")
	}
	ref, err := job.ParseRelease(c.Like)
	if err != nil {
		return nil, usererr.Usage("--like "+err.Error(), "")
	}
	f, r, err := releaseName{c.ContextFlag, ref.Model, ref.Version}.get(ctx, t)
	if err != nil {
		return nil, err
	}
	if m, err = fetchFloat32(ctx, t, f, r); err != nil {
		return nil, err
	}
	if m.Params, err = m.Network.ReadTensors(body); err != nil {
		return nil, fmt.Errorf("%s: %w", c.File, err)
	}
	return m, nil
}

// distil trains a student model on the teacher's predictions, which come from the --teacher-outputs
// flag. It prints how the student compares with the teacher, and returns the student.
func (c *pushCommand) distil(ctx context.Context, t *cli.Terminal) (*model.Model, error) {
	stages := cli.NewStages(t.Err, "distil")
	defer stages.End()
	stages.Begin("reading")
	cfg, err := c.compressConfig(ctx, t, c.source(), "")
	if err != nil {
		return nil, err
	}
	// Do not build the student's int8 variant here, because the coordinators build it after the
	// push.
	cfg.Student.SkipInt8 = true
	host := compressHost{stages, &c.encoders, t}
	plan, err := modelcompress.NewPlan(ctx, cfg, host, host)
	if err != nil {
		return nil, err
	}
	var student *model.Model
	r, err := plan.Run(ctx, func(m *model.Model, _ []byte) (string, error) {
		student = m
		return "", nil
	})
	stages.End()
	if err != nil {
		return nil, err
	}
	if err := printCompressResult(t.Err, r); err != nil {
		return nil, err
	}
	if passes := r.Variants[1].Passes; passes != nil && !*passes {
		fmt.Fprintln(t.Err, "warning: the student differs from the teacher by more than the quality "+
			"gate allows, but is being released anyway; more rows or a larger --student may help")
	}
	student.Variant = model.VariantFloat32
	return student, nil
}
