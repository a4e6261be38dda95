package nn

import (
	"fmt"

	"choir.example/internal/encoding/raw"
	"choir.example/internal/encoding/safetensors"
	"choir.example/model/internal/flat"
	"choir.example/model/internal/onnx"
)

// ChannelsLast converts the given tensors in place, from PyTorch's channels-first image layout to
// choir's channels-last layout. The network must be a simple chain of layers.
func (n *Network) ChannelsLast(file map[string]safetensors.Tensor) error {
	// PyTorch and choir flatten images in different orders. If a dense layer reads a flattened
	// image, its weights must therefore be reordered. The variable `image` remembers the shape of a
	// flattened image until the loop reaches that dense layer. It is nil at all other times.
	in, image := n.spec.Input, []int(nil)
	for i := range n.nodes {
		at := &n.nodes[i]
		w, found := file[at.name+".weight"]
		reorder := func(shape []int, axes ...int) {
			// Skip a tensor that is missing or has the wrong size. FromFile reports those errors.
			if found && flat.NumElements(shape) == flat.NumElements(w.Shape) {
				w.Body = raw.Bytes(onnx.Permuted(raw.Floats(w.Body), shape, axes))
				file[w.Name] = w
			}
		}
		switch s := w.Shape; {
		case at.kind == "flatten" && len(in) == 3:
			image = in
		case at.kind == "conv" && len(s) == 4:
			w.Shape = []int{s[0], s[3], s[2], s[1]}
			reorder(s, 0, 3, 2, 1) // choir stores filters column by column
		case at.kind == "dense" && len(in) == 3:
			if len(s) != 2 || s[1] != flat.NumElements(in) {
				return fmt.Errorf("layer %s is applied to each row of an image; expected a dense layer that "+
					"reads the whole flattened image",
					at.name)
			}
			// This dense layer reads a whole image without a flatten layer before it. Reorder its
			// weights as if the image had been flattened.
			image = in
			fallthrough
		case at.kind == "dense" && image != nil:
			reorder([]int{at.width, image[2], image[0], image[1]}, 0, 2, 3, 1)
			image = nil
		case image != nil && image[0]*image[1] > 1 &&
			(at.size() > 0 || at.width != flat.NumElements(image)):
			return fmt.Errorf("layer %s reads a flattened image; expected a dense layer in its place "+
				"(PyTorch and choir flatten images in different orders)", at.name)
		}
		in = at.output()
	}
	if image != nil && image[0]*image[1] > 1 {
		return fmt.Errorf("the model's output is a flattened image; expected a dense layer after the " +
			"flatten layer (PyTorch and choir flatten images in different orders)")
	}
	return nil
}
