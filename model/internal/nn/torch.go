package nn

import (
	"fmt"

	"choir.example/internal/encoding/raw"
	"choir.example/internal/encoding/safetensors"
	"choir.example/model/internal/flat"
	"choir.example/model/internal/onnx"
)

// ChannelsLast reorders the weights of a chain of layers from PyTorch's images, which have their
// channels first, to ours.
func (n *Network) ChannelsLast(file map[string]safetensors.Tensor) error {
	in, image := n.spec.Input, []int(nil) // image is what was flattened, until a dense layer reads it
	for i := range n.nodes {
		at := &n.nodes[i]
		w, found := file[at.name+".weight"]
		reorder := func(shape []int, axes ...int) {
			if found && flat.NumElements(shape) == flat.NumElements(w.Shape) { // otherwise FromFile says what is wrong
				w.Body = raw.Bytes(onnx.Permuted(raw.Floats(w.Body), shape, axes))
				file[w.Name] = w
			}
		}
		switch s := w.Shape; {
		case at.kind == "flatten" && len(in) == 3:
			image = in
		case at.kind == "conv" && len(s) == 4:
			w.Shape = []int{s[0], s[3], s[2], s[1]}
			reorder(s, 0, 3, 2, 1) // our filters go column by column
		case at.kind == "dense" && len(in) == 3:
			if len(s) != 2 || s[1] != flat.NumElements(in) {
				return fmt.Errorf("layer %s reads the rows of an image", at.name)
			}
			image = in // our dense layers flatten by themselves
			fallthrough
		case at.kind == "dense" && image != nil:
			reorder([]int{at.width, image[2], image[0], image[1]}, 0, 2, 3, 1)
			image = nil
		case image != nil && image[0]*image[1] > 1 &&
			(at.size() > 0 || at.width != flat.NumElements(image)):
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
