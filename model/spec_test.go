package model

import (
	"errors"
	"strings"
	"testing"
)

func TestCompileRefuses(t *testing.T) {
	dense := LayerSpec{Kind: "dense", Units: 2}
	of := func(layers ...LayerSpec) Spec { return Spec{[]int{6, 6, 4}, layers, "softmax"} }
	then := func(l LayerSpec) Spec { return of(l, LayerSpec{Kind: "flatten"}, dense) }
	many := make([]LayerSpec, 257)
	for want, s := range map[string]Spec{
		"input: the shape has 0 axes; expected 1 to 3": {nil, []LayerSpec{dense}, "softmax"},
		"input: the shape has 4 axes; expected 1 to 3": {[]int{1, 1, 1, 1}, []LayerSpec{dense},
			"softmax"},
		"input: the shape is [0]; expected axes": {[]int{0}, []LayerSpec{dense},
			"softmax"},
		"input: the shape is [131073]; expected": {[]int{131073}, []LayerSpec{dense},
			"softmax"},
		"input: the shape is [131072 131072]; expected": {[]int{131072, 131072},
			[]LayerSpec{dense}, "softmax"},
		"the number of layers is 0; expected 1 to 256":           of(),
		"the number of layers is 257":                            of(many...),
		`layer tree1: kind "tree"; expected one of activation, `: of(LayerSpec{Kind: "tree"}),
		"layer Bad: the layer name must be unique and consist of": of(LayerSpec{Name: "Bad",
			Kind: "flatten"}, dense),
		"layer input: the layer name must be unique": of(LayerSpec{Name: "input",
			Kind: "flatten"}, dense),
		"layer dense2: the layer name must be unique": of(LayerSpec{Name: "dense2",
			Kind: "flatten"}, dense),
		`layer dense1: the from setting lists "later"`: of(LayerSpec{Kind: "dense", Units: 2,
			From: []string{"later"}}),
		"layer dense1: the number of inputs is 2; expected one": of(LayerSpec{Kind: "dense", Units: 2,
			From: []string{"input", "input"}}),
		"layer add1: the number of inputs is 1; expected two or more": of(LayerSpec{Kind: "add"}),
		"layer a: no layer reads this layer's output, and " +
			"it is not": of(LayerSpec{Name: "a", Kind: "dense",
			Units: 2}, LayerSpec{Kind: "dense", Units: 2, From: []string{"input"}}),
		"layer dense1: units is 0; expected 1 to 131072": of(LayerSpec{Kind: "dense"}),
		`layer dense1: activation gelu needs a separate layer`: of(LayerSpec{Kind: "dense", Units: 2,
			Activation: "gelu"}),
		"layer flatten1: a flatten layer has no setting units": of(LayerSpec{Kind: "flatten",
			Units: 2}),
		"layer dense2: the model has 536813566 parameters up to this layer; the maximum is": {[]int{1},
			[]LayerSpec{{Kind: "dense", Units: 4095}, {Kind: "dense", Units: 131072 - 16}}, "softmax"},
		"no layer has trainable parameters":                 of(LayerSpec{Kind: "flatten"}),
		`loss: "log"; expected one of bpr, hinge, logistic`: {[]int{3}, []LayerSpec{dense}, "log"},
		"loss: softmax: there is 1 output; expected at least two, one per class": {[]int{3},
			[]LayerSpec{{Kind: "dense", Units: 1}}, "softmax"},
		"layer conv1: the input has shape [3]; expected an image": {[]int{3},
			[]LayerSpec{{Kind: "conv", Filters: 1, Kernel: 1}}, "softmax"},
		"layer conv1: filters is 0; expected 1 to": then(LayerSpec{Kind: "conv",
			Kernel: 3}),
		"layer conv1: kernel is 0; expected 1 to 64": then(LayerSpec{Kind: "conv",
			Filters: 2}),
		"layer conv1: kernel is 7, which exceeds the padded": then(LayerSpec{Kind: "conv",
			Filters: 2, Kernel: 7}),
		"layer conv1: stride is -1; expected 0 to 64": then(LayerSpec{Kind: "conv",
			Filters: 2, Kernel: 3, Stride: -1}),
		"layer conv1: padding is 3; expected 0 to 2": then(LayerSpec{Kind: "conv",
			Filters: 2, Kernel: 3, Padding: 3}),
		"layer conv1: groups is 3, but must divide both the 4 channels": then(LayerSpec{Kind: "conv",
			Filters: 3, Kernel: 3, Groups: 3}),
		"layer conv1: groups is -1, but must divide": then(LayerSpec{Kind: "conv",
			Filters: 2, Kernel: 3, Groups: -1}),
		"layer conv1: kernel is 64, which is too large for 2000×2000 pixels": {[]int{2000, 2000, 1},
			[]LayerSpec{{Kind: "conv", Filters: 131072, Kernel: 64}}, "softmax"},
		"layer conv1: kernel is 2, so with 131072 channels each filter reads": {[]int{2, 2, 131072},
			[]LayerSpec{{Kind: "conv", Filters: 1, Kernel: 2}}, "squared"},
		"layer flatten2: output: the shape is [4718592]; expected": then(LayerSpec{Kind: "conv",
			Filters: 131072, Kernel: 1, Groups: 4}),
		"layer maxpool1: kernel is 8, which exceeds": then(LayerSpec{Kind: "maxpool",
			Kernel: 8}),
		"layer globalpool1: the input has shape [3]; expected an image": {[]int{3},
			[]LayerSpec{{Kind: "globalpool"}, dense}, "softmax"},
		"layer shuffle1: groups is 3; expected a number of at " +
			"least 2 that": then(LayerSpec{Kind: "shuffle",
			Groups: 3}),
		"layer groupnorm1: groups is 0; expected a positive divisor": then(LayerSpec{Kind: "groupnorm"}),
		"layer dropout1: rate is 1; expected a value above 0 and below 1": then(LayerSpec{Kind: "dropout",
			Rate: 1}),
		"layer activation1: activation is \"\"; expected relu": then(LayerSpec{Kind: "activation"}),
		"layer sum: the inputs have shapes [6 6 4] and [6 6 2]": of(dense,
			LayerSpec{Name: "sum", Kind: "add", From: []string{"input", "dense1"}},
			LayerSpec{Kind: "flatten"}, dense),
		"layer concat2: the inputs have shapes [144] and [6 6 4], but may " +
			"differ only": of(LayerSpec{Kind: "flatten"},
			LayerSpec{Kind: "concat", From: []string{"flatten1", "input"}}, dense),
	} {
		_, err := s.Compile()
		if err == nil || !strings.HasPrefix(err.Error(), "model: "+want) {
			t.Errorf("error %v, want %q", err, want)
		}
		if wrong := (*SpecError)(nil); !errors.As(err, &wrong) {
			t.Errorf("error %v does not say in which part it is", err)
		}
	}
	var layers []LayerSpec
	for range 8 {
		layers = append(layers, LayerSpec{Kind: "dense", Units: 128})
	}
	if _, err := (Spec{[]int{130000, 1}, layers, "softmax"}).Compile(); err == nil ||
		!strings.Contains(err.Error(), "values per example; the maximum is 2^26") {
		t.Errorf("many wide layers: error %v", err)
	}
}
