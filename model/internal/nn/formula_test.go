package nn

import (
	"slices"
	"strings"
	"testing"

	"choir.example/internal/testutil/tier"
)

// mixed is a gather layer that skips, reverses and repeats values of the previous layer.
var mixed = LayerSpec{Name: "mixed", Kind: "gather", Shape: []int{5, 2, 6},
	Runs: [][]int{{0, 30, 6}, {179, 20, -1}, {7, 10, 0}}}

func TestFormulaGradients(t *testing.T) {
	tier.Long.Require(t)
	of := func(kind string, from ...string) LayerSpec { return LayerSpec{Kind: kind, From: from} }
	act := func(name string) LayerSpec { return LayerSpec{Kind: "activation", Activation: name} }
	for name, layers := range map[string][]LayerSpec{
		"gather": {mixed},
		"sum":    {of("sum", "below")},
		"dot":    {mixed, of("dot", "below", "mixed")},
		"square": {of("dot", "below", "below")},
		"where": {{Name: "b", Kind: "dense", Units: 3}, {Name: "c", Kind: "scale"},
			of("where", "input", "b", "c")},
		"exp":        {act("exp")},
		"erf":        {act("erf")},
		"log":        {act("sigmoid"), act("log")},
		"sqrt":       {act("sigmoid"), act("sqrt")},
		"reciprocal": {act("sigmoid"), act("reciprocal")},
	} {
		t.Run(name, func(t *testing.T) { checkOver(t, layers...) })
		if !HasFormulas(layers) || IsBasic(layers) {
			t.Errorf("%s does not count as a formula", name)
		}
	}
}

func TestRunsListTheirPlaces(t *testing.T) {
	runs := RunsOf([]int32{0, 2, 4, 1, 1, 1, 9, 8, 3})
	if want := []int{0, 2, 4, 1, 1, 1, 9, 8, 3}; len(runs) != 4 || !slices.Equal(IndicesOf(runs), want) {
		t.Errorf("runs %v, want four that list %v", runs, want)
	}
}

func TestFormulaLayersRefuseWhatDoesNotFit(t *testing.T) {
	gather := func(run ...int) LayerSpec {
		return LayerSpec{Kind: "gather", Shape: []int{3}, Runs: [][]int{run}}
	}
	for want, l := range map[string]LayerSpec{
		"contains [178 3 1]":       gather(178, 3, 1),
		"contains [1 3 -1]":        gather(1, 3, -1),
		"contains [0 4 1]":         gather(0, 4, 1),
		"contains [0 3]":           gather(0, 3),
		"2 values; expected":       gather(0, 2, 1),
		"0 axes":                   {Kind: "gather"},
		"[b, m, k]":                {Kind: "dot", From: []string{"below", "input"}},
		"expected three":           {Kind: "where"},
		"the shapes must be equal": {Kind: "where", From: []string{"below", "below", "input"}},
	} {
		if _, err := over(l).Compile(); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%v, want %q", err, want)
		}
	}
}
