package nn

import (
	"fmt"
	"reflect"
	"slices"
)

func MLP(inputs int, hidden ...int) Spec {
	layers, loss := HiddenLayers(false, hidden, 1)
	return Spec{[]int{inputs}, layers, loss}
}

// HiddenLayers returns the layers of a multilayer perceptron and the matching classification loss.
func HiddenLayers(flatten bool, hidden []int, outputs int) (layers []LayerSpec, loss string) {
	if flatten {
		layers = append(layers, LayerSpec{Kind: "flatten"})
	}
	for i, h := range hidden {
		layers = append(layers,
			LayerSpec{Name: fmt.Sprintf("layers.%d", i), Kind: "dense", Units: h, Activation: "relu"})
	}
	layers = append(layers,
		LayerSpec{Name: fmt.Sprintf("layers.%d", len(hidden)), Kind: "dense", Units: outputs})
	if outputs == 1 {
		return layers, "logistic"
	}
	return layers, "softmax"
}

func CheckMLP(inputs int, hidden []int) error {
	if inputs < 1 || inputs > MaxWidth {
		return fmt.Errorf("model: the number of inputs is %d; expected 1 to 2^17", inputs)
	}
	if len(hidden) < 1 || len(hidden) > 8 {
		return fmt.Errorf("model: the number of hidden layers is %d; expected 1 to 8", len(hidden))
	}
	width, parameters := inputs, int64(0)
	for i, h := range append(slices.Clone(hidden), 1) {
		if h < 1 || h > 1<<14 {
			return fmt.Errorf("model: hidden layer %d has width %d; expected 1 to 2^14", i+1, h)
		}
		parameters += int64(h) * (int64(width) + 1)
		width = h
	}
	if parameters > MaxParameters {
		return fmt.Errorf("model: the number of parameters is %d; the maximum is 2^28", parameters)
	}
	return nil
}

// CheckMLPBatch returns an error if a batch of the given number of rows is invalid for an MLP. The
// layer sizes (`inputs` and `hidden`) must already have passed CheckMLP.
func CheckMLPBatch(inputs int, hidden []int, rows int) error {
	return CheckRows(rows, max(inputs, slices.Max(hidden)))
}

// Hidden returns the widths of the hidden layers. The second result reports whether s is a plain
// multilayer perceptron, exactly as [MLP] would build it.
func (s Spec) Hidden() (widths []int, ok bool) {
	if len(s.Input) != 1 || len(s.Layers) < 1 {
		return nil, false
	}
	for _, l := range s.Layers[:len(s.Layers)-1] {
		widths = append(widths, l.Units)
	}
	return widths, reflect.DeepEqual(s, MLP(s.Input[0], widths...))
}
