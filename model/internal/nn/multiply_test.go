package nn

import (
	"slices"
	"strings"
	"testing"
)

func TestMultiplyGradient(t *testing.T) {
	times := func(a, b string) LayerSpec { return LayerSpec{Kind: "multiply", From: []string{a, b}} }
	for name, layers := range map[string][]LayerSpec{
		"square": {times("below", "below")},
		"values": {{Name: "b", Kind: "dense", Units: 6}, times("b", "below")},
		"input":  {{Name: "b", Kind: "dense", Units: 3}, times("input", "b")},
		"channels": {{Kind: "globalpool"}, {Name: "b", Kind: "dense", Units: 6, Activation: "hardsigmoid"},
			times("below", "b")},
	} {
		t.Run(name, func(t *testing.T) { checkOver(t, layers...) })
	}
}

// The input has two positions and two channels. The channel means are 2 and 3.
func TestMultiplyAndChannelsValues(t *testing.T) {
	got := after(t, []int{2, 2}, []float32{1, 2, 3, 4}, LayerSpec{Name: "mean", Kind: "globalpool"},
		LayerSpec{Kind: "multiply", From: []string{"x", "mean"}},
		LayerSpec{Kind: "channels", Spans: [][]int{{1, 2}}})
	if want := []float32{6, 12}; !slices.Equal(got, want) {
		t.Errorf("%v, want %v", got, want)
	}
}

func TestMobileLayersRefuseWhatDoesNotFit(t *testing.T) {
	for want, s := range map[string]Spec{
		"one value for each " +
			"of the 6": over(LayerSpec{Kind: "multiply", From: []string{"below", "input"}}),
		"between 0 and 6":               over(LayerSpec{Kind: "channels", Spans: [][]int{{4, 7}}}),
		"padding is 2; expected 0 to 1": over(LayerSpec{Kind: "maxpool", Kernel: 2, Padding: 2}),
		"a separate layer":              over(LayerSpec{Kind: "scale", Activation: "hardswish"}),
		"more than 2^26": {[]int{1, 1, MaxWidth},
			[]LayerSpec{{Kind: "maxpool", Kernel: 64, Padding: 63}}, "squared"},
	} {
		if _, err := s.Compile(); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%v, want %q", err, want)
		}
	}
}

func TestMobileLayersAreNotBasic(t *testing.T) {
	for _, l := range []LayerSpec{
		{Kind: "multiply"}, {Kind: "scale"}, {Kind: "channels", Spans: [][]int{{0, 1}}},
		{Kind: "maxpool", Padding: 1}, {Kind: "avgpool", Padding: 1},
		{Kind: "conv", Activation: "relu6"}, {Kind: "activation", Activation: "gelu"},
	} {
		if layers := []LayerSpec{l}; IsBasic(layers) || HasFormulas(layers) {
			t.Errorf("%+v counts as basic or as a formula", l)
		}
	}
	old := []LayerSpec{{Kind: "conv", Padding: 1, Activation: "tanh"}, {Kind: "maxpool", Kernel: 2}}
	if !IsBasic(old) {
		t.Error("a convolution with pooling is not basic")
	}
}
