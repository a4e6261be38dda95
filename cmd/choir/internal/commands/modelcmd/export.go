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
	"choir.example/internal/data/schemas"
	"choir.example/internal/eval/scorecard"
	"choir.example/internal/textencoder/vectors"
	"choir.example/internal/usererr"
	"choir.example/model"
	"choir.example/model/csource"
)

// exportCommand is `choir model export`.
type exportCommand struct {
	client.ContextFlag
	cli.OutputFlag
	Name    string      `arg:"" help:"The name of a released model, a .safetensors file from choir train or choir model pull, an .onnx file, or an XGBoost or LightGBM model." placeholder:"NAME|FILE" identifier:"or-file"`
	Version uint64      `help:"The release's version; 0 is the newest." default:"0"`
	Variant string      `help:"The variant: float32, int8, pruned-int8, student or student-int8. Default: float32 for a release, or the variant stored in a file. If you export a float32 file, int8 quantises its weights, and pruned-int8 also removes some weights." enum:"float32,int8,pruned-int8,student,student-int8," default:""`
	Prune   cli.Percent `help:"Share of a file's weights to remove in pruned-int8." default:"50%"`
	Format  string      `help:"File format: safetensors, onnx, c (C source) or h (C header). Default: the extension of --to if it is one of these, otherwise safetensors, or a folder for a peft adapter." enum:"safetensors,onnx,c,h," default:""`
	Prefix  string      `help:"For c and h: the prefix of all C identifiers. Default: choir_ followed by the model's name." placeholder:"NAME"`
	To      string      `help:"File to write, or the folder for a peft adapter." placeholder:"FILE" type:"path" required:""`
	Force   bool        `help:"Overwrite an existing file."`

	MissingBooleans bool `help:"For onnx: make optional boolean inputs float32, with NaN for a missing value."`

	Schema     string `help:"For an imported model: the schema of its input rows. Requires --validation." placeholder:"FILE" type:"path" group:"Imported models:"`
	Validation string `help:"With --schema: public rows from which to compute the model's feature statistics." placeholder:"FILE" type:"path" group:"Imported models:"`
	modelfile.ParityFlags
	rowsfile.Flags

	encoders encoderloader.Files // the model's text encoders, embedded in safetensors output
}

// Help returns the detailed text for --help.
func (exportCommand) Help() string {
	return `safetensors: tensors are named LAYER.weight (outputs × inputs) and LAYER.bias. int8
weights also have a LAYER.scale with one value per output. The metadata key "choir" holds the
architecture; for a model with a schema, it also holds the schema and the statistics used to
standardise features. Only this format can embed a text column's encoder. For the other formats,
first run choir model compress to distil a student that uses hashed n-grams.

onnx: a graph for onnxruntime and other runtimes, opset 13. For a model with a schema, the graph
standardises its inputs. It has one input per column, of shape [rows, 1]: numbers are float32
(NaN is missing), categories are strings ("" is missing), booleans are bool, and ids are int64 (0 is
missing). Sequences (their ids) and texts (their hashed n-grams) are int64 of shape [rows, length].
In Python, choir.exports.feed builds all inputs from raw values. The outputs are "output" and
either "probability" or "value". The graph never rejects a value: it clamps numbers to their bounds
and treats an unknown category as missing. It has the same metadata as safetensors. A network
without a schema has one "input" and one "output", with the shapes that choir model describe shows
and any batch size; ids are int64. A graph that would predict differently from the nodes is refused,
unless you add --as-is.

c: a single C99 file for microcontrollers that computes predictions from raw values, without a heap
or a C library. It supports networks and trees whose inputs are numbers, booleans, categories and
ids. The format h contains only the declarations.

A peft adapter is written as a folder that PeftModel.from_pretrained loads, with the files
adapter_model.safetensors and adapter_config.json. If the model lists the files of its base,
base.sha256 holds their digests; run sha256sum --check on it in the base's folder. To write only the
tensors, give --to a name that ends in .safetensors, or add --format safetensors.

You can also export a file written by choir train: choir model export cnn.safetensors --format
onnx --to cnn.onnx. With --schema and --validation, the command converts another program's .onnx
file into a file that choir predict and choir model push can read.

Example: choir model export purchase --variant int8 --format onnx --to purchase.onnx`
}

// exportResult describes the exported file in JSON output.
type exportResult struct {
	File    string `json:"file"`
	Model   string `json:"model"`             // model name, or path of the input file
	Version uint64 `json:"version,omitempty"` // release version; 0 for a file
	Variant string `json:"variant"`
	Bytes   int    `json:"bytes"`
	Format  string `json:"format"`
}

// Run exports a model, which it takes from a release or from a model file.
func (c *exportCommand) Run(ctx context.Context, t *cli.Terminal) error {
	mayBeFolder := c.Format == "" && !namesModelFile(c.To)
	c.Format = cmp.Or(c.Format, modelfile.FormatOf(c.To))
	if err := modelfile.CheckName(c.To, c.Format); err != nil {
		return err
	}
	if c.Prefix != "" && c.Format != "c" && c.Format != "h" {
		return usererr.Usage("--prefix applies only to the formats c and h", "")
	}
	if c.MissingBooleans && c.Format != "onnx" {
		return usererr.Usage("--missing-booleans applies only to the format onnx",
			"omit the flag; the other formats always accept missing booleans")
	}
	m, version, err := c.model(ctx, t)
	if err != nil {
		return err
	}
	adapter := adapterOf(m)
	switch {
	case adapter != nil && c.Format != "safetensors":
		return usererr.WithHint(fmt.Errorf("an adapter cannot be exported in the format %s, because "+
			"the model file lacks its base model", c.Format),
			"omit --format, and give --to the name of a folder, which peft can load")
	case adapter != nil && mayBeFolder:
		size, err := writeAdapter(c.To, m, adapter, c.Force)
		if err != nil {
			return err
		}
		return c.report(t, exportResult{c.To, c.Name, version, m.Variant, size, "peft"})
	}
	out, err := c.encode(ctx, t, m)
	if err != nil && c.Format != "safetensors" && vectors.NeedsEncoder(m.Schema) {
		return usererr.WithHint(err, "in that command, FILE is the float32 model (download it with "+
			"choir model pull NAME --variant float32). TEXTS is a CSV file with a header, and needs only "+
			"the text columns")
	} else if err != nil {
		return err
	}
	var notes []string
	if c.Format == "onnx" {
		if notes, err = c.checkONNXInputs(m); err != nil {
			return err
		}
	}
	if err := cli.WriteNew(c.To, out, c.Force); err != nil {
		return err
	}
	for _, line := range notes {
		fmt.Fprintln(t.Err, line)
	}
	if m.Problem().UsesLog() {
		log := scorecard.LogOf(m.Schema)
		fmt.Fprintf(t.Err, "note: this file only scores the items that go with given items; the "+
			"release's metrics are for next %ss, which need a node's %s\n", log.Unit, log.Rows)
	}
	noteHistoryInputs(t, m.Schema)
	return c.report(t, exportResult{c.To, c.Name, version, m.Variant, len(out), c.Format})
}

func (c *exportCommand) report(t *cli.Terminal, done exportResult) error {
	if c.JSON() {
		return cli.PrintJSON(t.Out, done)
	}
	release := ""
	if done.Version > 0 {
		release = fmt.Sprintf(", release %d", done.Version)
	}
	_, err := fmt.Fprintf(t.Out, "%s: %s%s, %s, %d bytes\n", done.File, done.Model, release,
		done.Variant, done.Bytes)
	return err
}

// noteHistoryInputs lists the history features, which an exported model cannot look up.
func noteHistoryInputs(t *cli.Terminal, s *schemas.Schema) {
	if !schemas.HasHistoryColumns(s) {
		return
	}
	fmt.Fprint(t.Err, "note: only a node computes history features; pass this file the inputs")
	for _, c := range s.Columns {
		if c.FromHistory {
			fmt.Fprint(t.Err, " ", c.Name)
		}
	}
	fmt.Fprintln(t.Err)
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

// safetensors returns the model as a safetensors file with its text encoders embedded. An encoder
// that is missing from the input file is looked up by name, and must match the digest in the model.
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

// model reads the model from a file or downloads it from a release. It also returns the release's
// version, or 0 for a file.
func (c *exportCommand) model(ctx context.Context, t *cli.Terminal) (*model.Model, uint64, error) {
	switch release := !modelfile.IsFile(c.Name) && c.Schema == ""; {
	case c.Schema == "" && c.Answers == "" && c.Validation != "":
		return nil, 0, usererr.Usage("--validation needs --schema", "")
	case release && c.Given():
		return nil, 0, usererr.Usage("--answers and --codes apply only to a file, not to a release", "")
	case release:
		return c.release(ctx, t)
	}
	if c.Version != 0 {
		return nil, 0, usererr.Usage("--version applies only to a release, not to a file", "")
	}
	m, err := c.file(ctx, t)
	if err == nil {
		m, err = modelfile.AsVariant(m, c.Variant, c.Prune)
	}
	return m, 0, err
}

func (c *exportCommand) file(ctx context.Context, t *cli.Terminal) (*model.Model, error) {
	source := modelfile.Source{Schema: c.Schema, Validation: c.Validation,
		ParityFlags: c.ParityFlags, Flags: c.Flags, Encoders: &c.encoders}
	if c.Schema == "" && !c.Given() {
		return source.LoadWithoutRows(t, c.Name)
	}
	m, _, err := source.Load(ctx, t, c.Name)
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
