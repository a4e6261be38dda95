package model

import (
	"fmt"
	"slices"

	"choir.example/internal/raw"
)

// Native returns a model that choir runs by itself: m, or for an external one the same function in
// choir's layers. The error wraps ErrExternal if there is none.
func (m *Model) Native() (*Model, error) {
	e := m.External
	if e == nil {
		return m, nil
	}
	if e.Layers == nil || len(e.Frozen)+len(e.Personal) > 0 {
		return nil, ErrExternal
	}
	n, err := Spec{m.Network.spec.Input, e.Layers, m.Network.spec.Loss}.Compile()
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrExternal, err)
	}
	if n.IsExternal() || !slices.Equal(n.OutputShape(), m.Network.OutputShape()) {
		return nil, fmt.Errorf("%w: its layers have outputs of shape %v", ErrExternal, n.OutputShape())
	}
	file := map[string]tensor{}
	for _, t := range e.tensors(m.Params)[:len(e.trained)] {
		file[t.name] = t
	}
	native := *m
	native.External, native.Network = nil, n
	if err = n.channelsLast(file); err == nil {
		native.Params, _, err = n.fromFile(file)
	}
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrExternal, err)
	}
	return &native, nil
}

// channelsLast reorders the weights of a chain of layers from PyTorch's images, which have their
// channels first, to ours.
func (n *Network) channelsLast(file map[string]tensor) error {
	in, image := n.spec.Input, []int(nil) // image is what was flattened, until a dense layer reads it
	for i := range n.nodes {
		at := &n.nodes[i]
		w, found := file[at.name+".weight"]
		reorder := func(shape []int, axes ...int) {
			if found && values(shape) == values(w.shape) { // otherwise fromFile says what is wrong
				w.body = raw.Bytes(permuted(raw.Floats(w.body), shape, axes))
				file[w.name] = w
			}
		}
		switch s := w.shape; {
		case at.kind == "flatten" && len(in) == 3:
			image = in
		case at.kind == "conv" && len(s) == 4:
			w.shape = []int{s[0], s[3], s[2], s[1]}
			reorder(s, 0, 3, 2, 1) // our filters go column by column
		case at.kind == "dense" && len(in) == 3:
			if len(s) != 2 || s[1] != values(in) {
				return fmt.Errorf("layer %s reads the rows of an image", at.name)
			}
			image = in // our dense layers flatten by themselves
			fallthrough
		case at.kind == "dense" && image != nil:
			reorder([]int{at.width, image[2], image[0], image[1]}, 0, 2, 3, 1)
			image = nil
		case image != nil && image[0]*image[1] > 1 && (at.size() > 0 || at.width != values(image)):
			return fmt.Errorf("layer %s reads a flattened image, whose order differs in PyTorch; "+
				"want a dense layer there", at.name)
		}
		in = at.output()
	}
	if image != nil && image[0]*image[1] > 1 {
		return fmt.Errorf("its outputs are an image")
	}
	return nil
}

// externalONNX returns the trainer's graph with the model's tensors, or else choir's own graph.
func (m *Model) externalONNX() ([]byte, error) {
	if m.External.Graph == nil {
		native, err := m.Native()
		if err != nil {
			return nil, fmt.Errorf("export to ONNX: %w, and the trainer saved no graph", err)
		}
		return native.ONNX()
	}
	// Readers merge a second graph into the first, where initialisers give inputs their values.
	var graph message
	for _, t := range m.External.inOwnTypes(m.Params) {
		graph.all(5, []message{onnxTensor(t.name, anyTypes[t.dtype].onnx, t.shape, t.body)})
	}
	file := message(slices.Clone(m.External.Graph))
	file.all(7, []message{graph})
	return file, nil
}
