package modelcmd

import (
	"context"
	"fmt"
	"os"
	"path/filepath"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/cmd/choir/internal/encoderloader"
	"choir.example/cmd/choir/internal/modelfile"
	"choir.example/cmd/choir/internal/rowsfile"
	"choir.example/internal/data/schemas"
	"choir.example/internal/usererr"
	"choir.example/internal/workflow/modelcompress"
	"choir.example/model"
)

// compressCommand is `choir model compress`.
type compressCommand struct {
	cli.OutputFlag
	File       string      `arg:"" optional:"" help:"A float32 model: an .onnx file, one of XGBoost or LightGBM, or a .safetensors file of choir. None with --teacher-outputs." type:"path"`
	Schema     string      `help:"The schema of the rows, for an .onnx file of another program and for --teacher-outputs." placeholder:"FILE" type:"path"`
	Validation string      `help:"Labelled rows to measure the variants on." placeholder:"FILE" type:"path"`
	Prune      cli.Percent `help:"Share of the weights that pruned-int8 lacks; 0% for no such variant." default:"50%"`
	Out        string      `help:"Write each variant to DIR/VARIANT.safetensors, whether or not it passes its gate." placeholder:"DIR" type:"path"`
	Force      bool        `help:"Overwrite existing files."`
	modelfile.ParityFlags
	StudentFlags
	rowsfile.Flags
}

// Help is the text of --help.
func (compressCommand) Help() string {
	return `Makes int8, pruned-int8, student and student-int8 as coordinators do, and holds them to the usual
gates; see docs/reference/gates.md. It shows each variant's size, metric, agreement with the model,
and the median time of a whole prediction on this machine. Agreement is R² of the probabilities or
values: 1 for the same answers, 0 for a constant. For a recommender it is the share of rows with the
same best item.

A student learns from --public rows, which need no labels, and for tables from synthetic rows too.
Without --public, a student of images or texts learns from half of the validation rows, and all
variants are measured on the other half.

If a text column names an encoder, the student reads hashed n-grams in its place. Such a student is
small, and ONNX and web pages can run it.

--teacher-outputs needs no model. It has a line of logits, probabilities or numbers for each row of
--public; for a recommender, its best items and then their scores. A fifth of the rows, at most
5000, is held out to compare student and teacher.

To let nodes train the student further, release it: choir model push DIR/student.safetensors

Example: choir model compress cnn.onnx --schema images.yaml --validation val.csv --answers val.npy --public all.csv --out small`
}

// Run makes, measures and shows the variants.
func (c *compressCommand) Run(ctx context.Context, t *cli.Terminal) error {
	if err := c.check(); err != nil {
		return err
	}
	stages := cli.NewStages(t.Err, "compress")
	defer stages.End()
	stages.Begin("reading")
	source := modelfile.Source{Schema: c.Schema, Validation: c.Validation,
		ParityFlags: c.ParityFlags, Flags: c.Flags, Encoders: &encoderloader.Files{}}
	cfg, err := c.compressConfig(ctx, t, source, c.File)
	if err != nil {
		return err
	}
	cfg.Prune = c.Prune
	host := compressHost{stages, source.Encoders, t}
	plan, err := modelcompress.NewPlan(ctx, cfg, host, host)
	if err != nil {
		return err
	}
	if err := c.prepareOut(plan.Variants()); err != nil {
		return err
	}
	r, err := plan.Run(ctx, c.save)
	stages.End()
	if err != nil {
		return err
	}
	if c.JSON() {
		return cli.PrintJSON(t.Out, r)
	}
	return printCompressResult(t.Out, r)
}

func (c *compressCommand) check() error {
	switch {
	case c.Prune > 99:
		return usererr.Usage("--prune is 100%, want 0% to 99%", "")
	case c.File != "" && c.Validation == "" && c.TeacherOutputs == "":
		return usererr.Usage("--validation is missing", "name a file of labelled rows to measure on")
	}
	return c.StudentFlags.check(c.File)
}

// prepareOut makes the directory, and refuses existing files before any work is done.
func (c *compressCommand) prepareOut(variants []string) error {
	if c.Out == "" {
		return nil
	}
	for _, name := range variants {
		if err := cli.CheckOverwrite(c.path(name), c.Force); err != nil {
			return err
		}
	}
	return os.MkdirAll(c.Out, 0o755)
}

func (c *compressCommand) path(variant string) string {
	return filepath.Join(c.Out, variant+modelfile.Suffix)
}

// save writes a variant's file if --out asks for it, and returns its path.
func (c *compressCommand) save(m *model.Model, file []byte) (string, error) {
	if c.Out == "" {
		return "", nil
	}
	path := c.path(m.Variant)
	if err := cli.WriteNew(path, file, c.Force); err != nil {
		return "", fmt.Errorf("write %s: %w", m.Variant, err)
	}
	return path, nil
}

// compressHost gives model compression the command's progress display and text encoders.
type compressHost struct {
	*cli.Stages
	*encoderloader.Files
	t *cli.Terminal
}

func (h compressHost) Note(line string) { fmt.Fprintln(h.t.Err, line) }

func (h compressHost) Encode(
	ctx context.Context, s *schemas.Schema, rows []schemas.Row,
) ([]schemas.Row, error) {
	rows, cut, err := h.Encoded(ctx, h.t, s, rows)
	encoderloader.WarnTruncated(h.t, cut)
	return rows, err
}
