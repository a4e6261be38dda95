package main

import (
	"cmp"
	"context"
	"fmt"
	"path/filepath"
	"strings"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/cmd/choir/internal/client"
	"choir.example/cmd/choir/internal/modelfile"
	"choir.example/cmd/choir/internal/rowsfile"
	"choir.example/model"
	"choir.example/model/csource"
)

// modelDescribe is `choir model describe`.
type modelDescribe struct {
	modelfile.ArchitectureFlags
	cli.OutputFlag
}

// Help is the text of --help.
func (modelDescribe) Help() string {
	return `Prints each layer with the shape of its output, its parameters and its operations for one example (a
multiplication and an addition are two). These names need no file: ` +
		strings.Join(model.Architectures(), ", ") + `.

A file has the keys input, layers and loss. Each layer has a kind and the settings of that kind, and may have a
name. It reads the layer before it, or the layers that from names; "input" is the example.

  input: [28, 28, 1]
  layers:
    - {kind: conv, filters: 16, kernel: 3, padding: 1, activation: relu}
    - {kind: maxpool, kernel: 2}
    - {kind: flatten}
    - {kind: dense, units: 10}
  loss: softmax

Kinds: ` + strings.Join(model.Kinds(), ", ") + `.
Losses: ` + strings.Join(model.Losses(), ", ") + `.

Example: choir model describe cnn --input 28,28,1 --outputs 10`
}

// description is a network in JSON.
type description struct {
	Input      []int             `json:"input"`
	Loss       string            `json:"loss"`
	Layers     []model.LayerInfo `json:"layers"`
	Parameters int               `json:"parameters"`
	FLOPs      int64             `json:"flops"`
	Bytes      int               `json:"bytes"`
	Int8Bytes  int               `json:"int8_bytes"`
}

func describeNetwork(n *model.Network) description {
	float, int8 := n.Bytes()
	return description{n.Spec().Input, n.Spec().Loss, n.Layers(), n.Size(), n.FLOPs(), float, int8}
}

// Run describes an architecture.
func (c *modelDescribe) Run(t *cli.Terminal) error {
	spec, err := c.Read()
	if err != nil {
		return err
	}
	network, err := spec.Compile()
	if err != nil {
		return fmt.Errorf("%s: %w", c.Spec, err)
	}
	d := describeNetwork(network)
	if c.JSON() {
		return cli.PrintJSON(t.Out, d)
	}
	tab := cli.NewTable("LAYER", "KIND", "READS", "OUTPUT", "PARAMETERS", "FLOPS")
	for _, l := range d.Layers {
		tab.Add(l.Name, l.Kind, strings.Join(l.From, " "), shape(l.Output), l.Parameters, l.FLOPs)
	}
	if err := tab.Print(t.Out, "no layers"); err != nil {
		return err
	}
	_, err = fmt.Fprintf(t.Out,
		"\ninput %s, loss %s: %d parameters, %d FLOPs an example, %d bytes, %d in int8\n",
		shape(d.Input), d.Loss, d.Parameters, d.FLOPs, d.Bytes, d.Int8Bytes)
	return err
}

// shape writes a shape as 28×28×1.
func shape(axes []int) string {
	return strings.ReplaceAll(strings.Trim(fmt.Sprint(axes), "[]"), " ", "×")
}

// modelExport is `choir model export`.
type modelExport struct {
	client.ContextFlag
	cli.OutputFlag
	Name    string      `arg:"" help:"The name of a released model, a .safetensors file of choir train or choir model pull, or an .onnx file." placeholder:"NAME|FILE"`
	Version uint64      `help:"The release's version; 0 is the newest." default:"0"`
	Variant string      `help:"The variant: float32, int8, pruned-int8, student or student-int8. Default: float32 for a release, and the file's own for a file. int8 rounds a file's float32 weights, and pruned-int8 drops some of them, too." enum:"float32,int8,pruned-int8,student,student-int8," default:""`
	Prune   cli.Percent `help:"Share of a file's weights that pruned-int8 drops." default:"50%"`
	Format  string      `help:"File format: safetensors, onnx, c, or h for the declarations of c. Default: the ending of --to if it is one of these, else safetensors." enum:"safetensors,onnx,c,h," default:""`
	Prefix  string      `help:"For c and h: the beginning of all C names. Default: choir_ and the model's name." placeholder:"NAME"`
	To      string      `help:"File to write." placeholder:"FILE" type:"path" required:""`
	Force   bool        `help:"Overwrite an existing file."`

	Schema     string `help:"For an .onnx file: the schema of the rows that the graph reads. Needs --validation." placeholder:"FILE" type:"path"`
	Validation string `help:"With --schema: public rows, which give the model's statistics." placeholder:"FILE" type:"path"`
	rowsfile.Flags
}

// Help is the text of --help.
func (modelExport) Help() string {
	return `safetensors: tensors are named LAYER.weight (outputs × inputs) and LAYER.bias. int8 weights have a
LAYER.scale with a number for each output. The metadata key "choir" holds the architecture; for a
model of rows it also holds the schema and the statistics that standardise features.

onnx: a graph for onnxruntime and others, opset 13. The graph of a model of rows standardises its
inputs. It has an input for each column of the schema, of shape [rows, 1]: numbers are float32
(NaN is missing), categories strings ("" is missing), booleans bool, ids int64 (0 is missing).
Sequences and texts, as the ids that they hash to, are int64 of shape [rows, length]. The outputs
are "output" and, if the model learnt with a logistic loss, "probability". Unlike choir, the graph
does not refuse what the schema does not allow: it uses a number out of range as it is, and takes
an unknown category as missing. It has the same metadata as safetensors. Any other network reads
"input" and gives "output", in the shapes that choir model describe shows, for any number of
examples; ids are int64.

c: one C99 file for a microcontroller, from raw values to the answer, without a heap or a C
library. It is for networks and trees that read numbers, booleans, categories and ids. h has only
its declarations.

You can export a file that choir train wrote, too: choir model export cnn.safetensors --format
onnx --to cnn.onnx. With --schema and --validation, another program's .onnx file becomes a file
that choir predict and choir model push read.

Example: choir model export purchase --variant int8 --format onnx --to purchase.onnx`
}

// exported says what was written.
type exported struct {
	File    string `json:"file"`
	Model   string `json:"model"`             // the release's, or the file that was read
	Version uint64 `json:"version,omitempty"` // of the release
	Variant string `json:"variant"`
	Bytes   int    `json:"bytes"`
	Format  string `json:"format"`
}

// Run exports a variant of a release or a file.
func (c *modelExport) Run(ctx context.Context, t *cli.Terminal) error {
	c.Format = cmp.Or(c.Format, formatOf(c.To))
	if c.Prefix != "" && c.Format != "c" && c.Format != "h" {
		return cli.Usage("--prefix is for the formats c and h", "")
	}
	m, version, err := c.model(ctx, t)
	if err != nil {
		return err
	}
	out, err := c.encode(m)
	if err != nil {
		return err
	}
	if err := cli.WriteNew(c.To, out, c.Force); err != nil {
		return err
	}
	if c.Format == "safetensors" {
		warnNotONNX(t, c.To)
	}
	done := exported{c.To, c.Name, version, m.Variant, len(out), c.Format}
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
func (c *modelExport) encode(m *model.Model) ([]byte, error) {
	switch c.Format {
	case "safetensors":
		return m.Export()
	case "onnx":
		return m.ONNX()
	}
	files, err := csource.Generate(m, c.Prefix)
	if c.Format == "h" {
		return files.Header, err
	}
	return files.Source, err
}

// formatOf returns the format that the name of a model file stands for.
func formatOf(path string) string {
	switch ending := strings.ToLower(filepath.Ext(path)); ending {
	case ".onnx", ".c", ".h":
		return ending[1:]
	}
	return "safetensors"
}

// warnNotONNX warns if a safetensors file is named like an ONNX file.
func warnNotONNX(t *cli.Terminal, path string) {
	if formatOf(path) == "onnx" {
		fmt.Fprintf(t.Err, "warning: %s is a safetensors file; choir model export --format onnx writes ONNX\n", path)
	}
}

// model reads the file or fetches the release. It returns the release's version.
func (c *modelExport) model(ctx context.Context, t *cli.Terminal) (*model.Model, uint64, error) {
	if c.Schema == "" && c.Validation != "" {
		return nil, 0, cli.Usage("--validation needs --schema", "")
	}
	if !modelfile.IsFile(c.Name) && c.Schema == "" {
		return c.release(ctx, t)
	}
	if c.Version != 0 {
		return nil, 0, cli.Usage("--version is for a release, not for a file", "")
	}
	m, err := c.file(t)
	if err == nil {
		m, err = modelfile.As(m, c.Variant, c.Prune)
	}
	return m, 0, err
}

func (c *modelExport) file(t *cli.Terminal) (*model.Model, error) {
	if c.Schema == "" {
		return modelfile.Read(c.Name)
	}
	m, _, err := modelfile.Source{Schema: c.Schema, Validation: c.Validation, Flags: c.Flags}.
		Load(t, c.Name)
	return m, err
}

func (c *modelExport) release(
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
	return m, r.Version, nil
}
