package modelcmd

import (
	"cmp"
	"context"
	"fmt"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/cmd/choir/internal/client"
	"choir.example/cmd/choir/internal/encoderloader"
	"choir.example/cmd/choir/internal/modelfile"
	"choir.example/cmd/choir/internal/rowsfile"
	"choir.example/internal/textencoder/vectors"
	"choir.example/internal/usererr"
	"choir.example/model"
	"choir.example/model/csource"
)

// exportCommand is `choir model export`.
type exportCommand struct {
	client.ContextFlag
	cli.OutputFlag
	Name    string      `arg:"" help:"The name of a released model, a .safetensors file of choir train or choir model pull, an .onnx file, or one of XGBoost or LightGBM." placeholder:"NAME|FILE" identifier:"or-file"`
	Version uint64      `help:"The release's version; 0 is the newest." default:"0"`
	Variant string      `help:"The variant: float32, int8, pruned-int8, student or student-int8. Default: float32 for a release, and the file's own for a file. int8 rounds a file's float32 weights, and pruned-int8 drops some of them, too." enum:"float32,int8,pruned-int8,student,student-int8," default:""`
	Prune   cli.Percent `help:"Share of a file's weights that pruned-int8 drops." default:"50%"`
	Format  string      `help:"File format: safetensors, onnx, c, or h for the declarations of c. Default: the ending of --to if it is one of these, else safetensors." enum:"safetensors,onnx,c,h," default:""`
	Prefix  string      `help:"For c and h: the beginning of all C names. Default: choir_ and the model's name." placeholder:"NAME"`
	To      string      `help:"File to write." placeholder:"FILE" type:"path" required:""`
	Force   bool        `help:"Overwrite an existing file."`

	MissingBooleans bool `help:"For onnx: take booleans that may be missing as float32, with NaN for a missing value."`

	Schema     string `help:"For an imported model: the schema of the rows that it reads. Needs --validation." placeholder:"FILE" type:"path"`
	Validation string `help:"With --schema: public rows, which give the model's statistics." placeholder:"FILE" type:"path"`
	modelfile.ParityFlags
	rowsfile.Flags

	encoders encoderloader.Files // of the model, for safetensors
}

// Help is the text of --help.
func (exportCommand) Help() string {
	return `safetensors: tensors are named LAYER.weight (outputs × inputs) and LAYER.bias. int8 weights have a
LAYER.scale with a number for each output. The metadata key "choir" holds the architecture; for a
model of rows it also holds the schema and the statistics that standardise features. Only
this format carries the encoder of a text column; for the others, choir model compress makes a
student of hashed n-grams.

onnx: a graph for onnxruntime and others, opset 13. The graph of a model of rows standardises its
inputs. It has an input for each column of the schema, of shape [rows, 1]: numbers are float32
(NaN is missing), categories strings ("" is missing), booleans bool, ids int64 (0 is missing).
Sequences and texts, as the ids that they hash to, are int64 of shape [rows, length]. In Python,
choir.exports.feed makes all inputs from raw values. The outputs are "output" and "probability" or
"value". The graph never refuses a value: it takes the nearest bound for a number, and an unknown
category as missing. It has the same metadata as safetensors. Any other network reads "input" and
gives "output", in the shapes that choir model describe shows, for any number of examples; ids are
int64.

c: one C99 file for a microcontroller, from raw values to the answer, without a heap or a C
library. It is for networks and trees that read numbers, booleans, categories and ids. h has only
its declarations.

You can export a file that choir train wrote, too: choir model export cnn.safetensors --format
onnx --to cnn.onnx. With --schema and --validation, another program's .onnx file becomes a file
that choir predict and choir model push read.

Example: choir model export purchase --variant int8 --format onnx --to purchase.onnx`
}

// exportResult says what was written.
type exportResult struct {
	File    string `json:"file"`
	Model   string `json:"model"`             // the release's, or the file that was read
	Version uint64 `json:"version,omitempty"` // of the release
	Variant string `json:"variant"`
	Bytes   int    `json:"bytes"`
	Format  string `json:"format"`
}

// Run exports a variant of a release or a file.
func (c *exportCommand) Run(ctx context.Context, t *cli.Terminal) error {
	c.Format = cmp.Or(c.Format, modelfile.FormatOf(c.To))
	if c.Prefix != "" && c.Format != "c" && c.Format != "h" {
		return usererr.Usage("--prefix is for the formats c and h", "")
	}
	if c.MissingBooleans && c.Format != "onnx" {
		return usererr.Usage("--missing-booleans is for the format onnx",
			"leave it out: the other formats always take missing booleans")
	}
	m, version, err := c.model(ctx, t)
	if err != nil {
		return err
	}
	out, err := c.encode(ctx, t, m)
	if err != nil && c.Format != "safetensors" && vectors.NeedsEncoder(m.Schema) {
		return usererr.WithHint(err, "FILE is the float32 model, which choir model pull NAME --variant "+
			"float32 writes; TEXTS is a CSV file with a header, and needs only the texts")
	} else if err != nil {
		return err
	}
	if err := cli.WriteNew(c.To, out, c.Force); err != nil {
		return err
	}
	switch c.Format {
	case "safetensors":
		modelfile.WarnNotONNX(t, c.To)
	case "onnx":
		for _, line := range onnxInputWarnings(m, c.MissingBooleans) {
			fmt.Fprintln(t.Err, line)
		}
	}
	done := exportResult{c.To, c.Name, version, m.Variant, len(out), c.Format}
	if c.JSON() {
		return cli.PrintJSON(t.Out, done)
	}
	release := ""
	if version > 0 {
		release = fmt.Sprintf(", release %d", version)
	}
	_, err = fmt.Fprintf(t.Out, "%s: %s%s, %s, %d bytes\n", done.File, done.Model, release,
		done.Variant, done.Bytes)
	return err
}

// encode returns the model in the chosen format.
func (c *exportCommand) encode(
	ctx context.Context, t *cli.Terminal, m *model.Model,
) ([]byte, error) {
	switch c.Format {
	case "safetensors":
		return c.safetensors(ctx, t, m)
	case "onnx":
		return m.ONNXWith(model.ONNXOptions{MissingBooleans: c.MissingBooleans})
	}
	files, err := csource.Generate(m, c.Prefix)
	if c.Format == "h" {
		return files.Header, err
	}
	return files.Source, err
}

// safetensors returns a file that carries the model's encoders. One that the model's own file
// lacks is looked up by its name, and must have the model's digest.
func (c *exportCommand) safetensors(
	ctx context.Context, t *cli.Terminal, m *model.Model,
) ([]byte, error) {
	head, err := m.Export()
	if err != nil {
		return nil, err
	}
	if c.encoders.CheckComplete(m.Schema) != nil {
		if _, c.encoders, err = encoderloader.Resolve(ctx, t, m.Schema, "."); err != nil {
			return nil, err
		}
	}
	return c.encoders.Attach(head, m.Schema)
}

// model reads the file or fetches the release. It returns the release's version.
func (c *exportCommand) model(ctx context.Context, t *cli.Terminal) (*model.Model, uint64, error) {
	switch release := !modelfile.IsFile(c.Name) && c.Schema == ""; {
	case c.Schema == "" && c.Answers == "" && c.Validation != "":
		return nil, 0, usererr.Usage("--validation needs --schema", "")
	case release && c.Given():
		return nil, 0, usererr.Usage("--answers and --codes are for a file, not for a release", "")
	case release:
		return c.release(ctx, t)
	}
	if c.Version != 0 {
		return nil, 0, usererr.Usage("--version is for a release, not for a file", "")
	}
	m, err := c.file(ctx, t)
	if err == nil {
		m, err = modelfile.AsVariant(m, c.Variant, c.Prune)
	}
	return m, 0, err
}

func (c *exportCommand) file(ctx context.Context, t *cli.Terminal) (*model.Model, error) {
	if c.Schema == "" && !c.Given() {
		return modelfile.ReadWith(c.Name, &c.encoders, t.Err)
	}
	m, _, err := modelfile.Source{Schema: c.Schema, Validation: c.Validation,
		ParityFlags: c.ParityFlags, Flags: c.Flags, Encoders: &c.encoders}.Load(ctx, t, c.Name)
	return m, err
}

func (c *exportCommand) release(
	ctx context.Context, t *cli.Terminal,
) (*model.Model, uint64, error) {
	f, r, err := releaseName{c.ContextFlag, c.Name, c.Version}.get(ctx, t)
	if err != nil {
		return nil, 0, err
	}
	body, _, err := fetchVariant(ctx, t, f, r, cmp.Or(c.Variant, "float32"))
	if err != nil {
		return nil, 0, err
	}
	m, err := model.DecodeAny(body)
	if err != nil {
		return nil, 0, fmt.Errorf("release %d of %s: %w", r.Version, r.Model, err)
	}
	if c.Format == "safetensors" {
		err = fetchEncoders(ctx, t, f, m.Schema, &c.encoders)
	}
	return m, r.Version, err
}
