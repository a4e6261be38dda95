package modelcmd

import (
	"encoding/json"
	"fmt"
	"io"
	"strings"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/cmd/choir/internal/encoderloader"
	"choir.example/cmd/choir/internal/modelfile"
	"choir.example/internal/encoding/peft"
	"choir.example/internal/textencoder/vectors"
	"choir.example/model"
)

// describeCommand is `choir model describe`.
type describeCommand struct {
	modelfile.ArchitectureFlags
	cli.OutputFlag
}

// Help returns the detailed text for --help.
func (describeCommand) Help() string {
	return `Prints each layer with its output shape, parameter count and FLOPs per example (a
multiply-add counts as two). These architectures are built in and need no file: ` +
		strings.Join(model.Architectures(), ", ") + `.

An architecture file has the keys input, layers and loss. Each layer has a kind, the settings for
that kind, and an optional name. A layer's input is the previous layer, or the layers listed in its
"from" key, where "input" means the network's input.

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

// description is the JSON output of `choir model describe`.
type description struct {
	Input      []int             `json:"input"`
	Loss       string            `json:"loss"`
	Layers     []model.LayerInfo `json:"layers"`
	Parameters int               `json:"parameters"`
	FLOPs      int64             `json:"flops"`
	Bytes      int               `json:"bytes"`
	Int8Bytes  int               `json:"int8_bytes"`
	Encoders   []encoderView     `json:"encoders,omitempty"`
	Adapter    json.RawMessage   `json:"adapter,omitempty"` // see model.External
}

// encoderView describes the text encoder that a model uses for one column.
type encoderView struct {
	Column string `json:"column"`
	Name   string `json:"name"`
	Digest string `json:"digest"`
	Dim    int    `json:"dim"`
	Bytes  int    `json:"bytes"` // 0 if the model file does not embed the encoder
}

func (e encoderView) String() string {
	where := fmt.Sprintf("%d bytes in the file", e.Bytes)
	if e.Bytes == 0 {
		where = "not in the file"
	}
	return fmt.Sprintf("preprocessing: the encoder %s produces %d features from column %s (%s, "+
		"digest %s)",
		e.Name, e.Dim, e.Column, where, e.Digest)
}

// addFile adds the model file's text encoders to d, and returns its adapter if it has one. It does
// nothing if the argument is not a model file.
func (c *describeCommand) addFile(d *description) (*peft.Adapter, error) {
	if !strings.HasSuffix(c.Spec, modelfile.Suffix) {
		return nil, nil
	}
	var files encoderloader.Files
	// Discard warnings about the model file, because Run has already printed them.
	m, err := modelfile.ReadWith(c.Spec, &files, io.Discard)
	if err != nil {
		return nil, err
	}
	for c := range vectors.Columns(m.Schema) {
		d.Encoders = append(d.Encoders,
			encoderView{c.Name, c.Encoder, c.Digest, c.Dim, len(files.Bytes[c.Digest])})
	}
	return adapterOf(m), nil
}

func describeNetwork(n *model.Network) description {
	float, int8 := n.Bytes()
	return description{n.Spec().Input, n.Spec().Loss, n.Layers(), n.Size(), n.FLOPs(), float, int8,
		nil, nil}
}

// Run describes an architecture.
func (c *describeCommand) Run(t *cli.Terminal) error {
	spec, err := c.Read(t.Err)
	if err != nil {
		return err
	}
	network, err := spec.Compile()
	if err != nil {
		return fmt.Errorf("%s: %w", c.Spec, err)
	}
	d := describeNetwork(network)
	adapter, err := c.addFile(&d)
	if err != nil {
		return err
	}
	if adapter != nil {
		d.Adapter = adapter.Encode()
	}
	if c.JSON() {
		return cli.PrintJSON(t.Out, d)
	}
	tab := cli.NewTable("LAYER", "KIND", "INPUT", "OUTPUT", "PARAMETERS", "FLOPS")
	for _, l := range d.Layers {
		tab.Add(l.Name, l.Kind, strings.Join(l.From, " "), shape(l.Output), l.Parameters, l.FLOPs)
	}
	if err := tab.Print(t.Out, "no layers"); err != nil {
		return err
	}
	_, err = fmt.Fprintf(t.Out,
		"\ninput %s, loss %s: %d parameters, %d FLOPs per example, %d bytes (%d in int8)\n",
		shape(d.Input), d.Loss, d.Parameters, d.FLOPs, d.Bytes, d.Int8Bytes)
	for _, e := range d.Encoders {
		fmt.Fprintln(t.Out, e)
	}
	if adapter != nil {
		fmt.Fprintln(t.Out, "adapter:", adapter)
	}
	return err
}

// shape formats a tensor shape, for example as 28×28×1.
func shape(axes []int) string {
	return strings.ReplaceAll(strings.Trim(fmt.Sprint(axes), "[]"), " ", "×")
}
