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
		"input: 0 axes, want 1 to 3": {nil, []LayerSpec{dense}, "softmax"},
		"input: 4 axes, want 1 to 3": {[]int{1, 1, 1, 1}, []LayerSpec{dense},
			"softmax"},
		"input: shape [0], want axes": {[]int{0}, []LayerSpec{dense},
			"softmax"},
		"input: shape [131073], want": {[]int{131073}, []LayerSpec{dense},
			"softmax"},
		"input: shape [131072 131072], want": {[]int{131072, 131072},
			[]LayerSpec{dense}, "softmax"},
		"0 layers, want 1 to 256": of(),
		"257 layers":              of(many...),
		`layer tree1: kind "tree", want one of activation, `: of(LayerSpec{Kind: "tree"}),
		"layer Bad: the name is taken, or is not": of(LayerSpec{Name: "Bad",
			Kind: "flatten"}, dense),
		"layer input: the name is taken": of(LayerSpec{Name: "input",
			Kind: "flatten"}, dense),
		"layer dense2: the name is taken": of(LayerSpec{Name: "dense2",
			Kind: "flatten"}, dense),
		`layer dense1: from "later", which is not`: of(LayerSpec{Kind: "dense", Units: 2,
			From: []string{"later"}}),
		"layer dense1: it reads 2 layers; want one": of(LayerSpec{Kind: "dense", Units: 2,
			From: []string{"input", "input"}}),
		"layer add1: it reads 1 layers; want two or more": of(LayerSpec{Kind: "add"}),
		"layer a: no layer reads it, and it is not": of(LayerSpec{Name: "a", Kind: "dense",
			Units: 2}, LayerSpec{Kind: "dense", Units: 2, From: []string{"input"}}),
		"layer dense1: units 0, want 1 to 131072": of(LayerSpec{Kind: "dense"}),
		`layer dense1: activation gelu needs a layer`: of(LayerSpec{Kind: "dense", Units: 2,
			Activation: "gelu"}),
		"layer flatten1: a flatten layer has no units": of(LayerSpec{Kind: "flatten",
			Units: 2}),
		"layer dense2: 536813566 parameters up to here, at most": {[]int{1},
			[]LayerSpec{{Kind: "dense", Units: 4095}, {Kind: "dense", Units: 131072 - 16}}, "softmax"},
		"no layer has parameters to learn":              of(LayerSpec{Kind: "flatten"}),
		`loss: "log", want one of bpr, hinge, logistic`: {[]int{3}, []LayerSpec{dense}, "log"},
		"loss: softmax: 1 output, want at least two classes": {[]int{3},
			[]LayerSpec{{Kind: "dense", Units: 1}}, "softmax"},
		"layer conv1: it reads [3], want an image": {[]int{3},
			[]LayerSpec{{Kind: "conv", Filters: 1, Kernel: 1}}, "softmax"},
		"layer conv1: filters 0, want 1 to": then(LayerSpec{Kind: "conv",
			Kernel: 3}),
		"layer conv1: kernel 0, want 1 to 64": then(LayerSpec{Kind: "conv",
			Filters: 2}),
		"layer conv1: kernel 7 is larger than the padded": then(LayerSpec{Kind: "conv",
			Filters: 2, Kernel: 7}),
		"layer conv1: stride -1, want 0 to 64": then(LayerSpec{Kind: "conv",
			Filters: 2, Kernel: 3, Stride: -1}),
		"layer conv1: padding 3, want 0 to 2": then(LayerSpec{Kind: "conv",
			Filters: 2, Kernel: 3, Padding: 3}),
		"layer conv1: groups 3 do not divide 4 channels": then(LayerSpec{Kind: "conv",
			Filters: 3, Kernel: 3, Groups: 3}),
		"layer conv1: groups -1 do not divide": then(LayerSpec{Kind: "conv",
			Filters: 2, Kernel: 3, Groups: -1}),
		"layer conv1: kernel 64 over 2000×2000 pixels": {[]int{2000, 2000, 1},
			[]LayerSpec{{Kind: "conv", Filters: 131072, Kernel: 64}}, "softmax"},
		"layer conv1: kernel 2 over 131072 channels: a filter reads": {[]int{2, 2, 131072},
			[]LayerSpec{{Kind: "conv", Filters: 1, Kernel: 2}}, "squared"},
		"layer flatten2: output: shape [4718592], want": then(LayerSpec{Kind: "conv",
			Filters: 131072, Kernel: 1, Groups: 4}),
		"layer maxpool1: kernel 8 is larger than": then(LayerSpec{Kind: "maxpool",
			Kernel: 8}),
		"layer globalpool1: it reads [3], want an image": {[]int{3},
			[]LayerSpec{{Kind: "globalpool"}, dense}, "softmax"},
		"layer shuffle1: groups 3, want at least 2 that": then(LayerSpec{Kind: "shuffle",
			Groups: 3}),
		"layer groupnorm1: groups 0, want at least 1 that divides": then(LayerSpec{Kind: "groupnorm"}),
		"layer dropout1: rate 1, want above 0 and below 1": then(LayerSpec{Kind: "dropout",
			Rate: 1}),
		"layer activation1: activation \"\", want relu": then(LayerSpec{Kind: "activation"}),
		"layer sum: its inputs have the shapes [6 6 4] and [6 6 2]": of(dense,
			LayerSpec{Name: "sum", Kind: "add", From: []string{"input", "dense1"}},
			LayerSpec{Kind: "flatten"}, dense),
		"layer concat2: its inputs have the shapes [144] and [6 6 4], which": of(LayerSpec{Kind: "flatten"},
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
		!strings.Contains(err.Error(), "values an example up to here, at most 2^26") {
		t.Errorf("many wide layers: error %v", err)
	}
}
