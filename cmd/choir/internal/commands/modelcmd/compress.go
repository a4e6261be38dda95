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
	"choir.example/cmd/choir/internal/workflow/modelcompress"
	"choir.example/internal/data/schemas"
	"choir.example/internal/usererr"
	"choir.example/model"
)

// compressCommand is `choir model compress`.
type compressCommand struct {
	cli.OutputFlag
	File       string      `arg:"" optional:"" help:"A float32 model: an .onnx file, an XGBoost or LightGBM model, or a .safetensors file written by choir. Omit it if you pass --teacher-outputs." type:"path"`
	Schema     string      `help:"The schema of the rows. Required for an .onnx file from another program and for --teacher-outputs." placeholder:"FILE" type:"path"`
	Validation string      `help:"Labelled rows to evaluate the variants on." placeholder:"FILE" type:"path"`
	Prune      cli.Percent `help:"Share of the weights to remove in pruned-int8; 0% skips this variant." default:"50%"`
	Out        string      `help:"Write each variant to DIR/VARIANT.safetensors, whether or not it passes its quality gate." placeholder:"DIR" type:"path"`
	Force      bool        `help:"Overwrite existing files."`
	modelfile.ParityFlags
	StudentFlags
	rowsfile.Flags
}

// Help returns the detailed text for --help.
func (compressCommand) Help() string {
	return `Builds the variants int8, pruned-int8, student and student-int8 in the same way as the
coordinators, and checks them against the default quality gates; see docs/reference/gates.md. The
output shows each variant's size, metric, agreement with the original model, and median end-to-end
prediction latency on this machine. Agreement is the R² of the predicted probabilities or values: 1
for identical predictions, 0 for a constant prediction. For a recommender it is the share of rows
with the same top item.

The student is distilled on the --public rows, which need no labels. For tabular data, synthetic
rows are used too. Without --public, an image or text student is distilled on half of the validation
rows, and all variants are evaluated on the other half.

If a text column uses an encoder, the student uses hashed n-grams instead. Such a student is small,
can be exported to ONNX, and can run in web pages.

With --teacher-outputs, no model file is needed. The file has one line of logits, probabilities or
numbers for each row of --public; for a recommender, the top items followed by their scores. A fifth
of the rows, at most 5000, is held out to compare the student with the teacher.

To let nodes continue training the student, release it: choir model push DIR/student.safetensors

Example: choir model compress cnn.onnx --schema images.yaml --validation val.csv --answers val.npy --public all.csv --out small`
}

// Run builds and evaluates the variants, and prints the results.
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
		return usererr.Usage("--prune is 100%; expected 0% to 99%", "")
	case c.File != "" && c.Validation == "" && c.TeacherOutputs == "":
		return usererr.Usage("--validation is missing",
			"pass a file of labelled rows to evaluate the variants on")
	}
	return c.StudentFlags.check(c.File)
}

// prepareOut creates the output directory. It checks for existing files first, so that the command
// fails before doing any work.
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

// save writes a variant to the --out directory and returns its path. It does nothing without --out.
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

// compressHost provides package modelcompress with the command's progress display and text
// encoders.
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
