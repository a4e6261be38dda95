package nn

import (
	"maps"
	"slices"
	"strings"
	"testing"

	"choir.example/internal/kernel"
)

// unclippableSpecs returns networks with the layers that DP-SGD supports only when they are frozen.
// Each such layer lies between trainable layers.
func unclippableSpecs(frozen bool) map[string]Spec {
	specs := map[string]Spec{"factorisation": {[]int{3, 4}, []LayerSpec{
		{Name: "items", Kind: "dense", Units: 5}, {Name: "user", Kind: "globalpool"},
		{Kind: "factorisation", From: []string{"user", "items"}, Frozen: frozen}}, "softmax"}}
	for _, l := range []LayerSpec{{Kind: "groupnorm", Groups: 2}, {Kind: "layernorm"},
		{Kind: "lstm", Units: 5, Depth: 2}, {Kind: "gru", Units: 5}, {Kind: "rnn", Units: 5}} {
		l.Frozen = frozen
		specs[l.Kind] = Spec{[]int{3, 4}, []LayerSpec{{Kind: "dense", Units: 6}, l, {Kind: "flatten"},
			{Kind: "dense", Units: 3}}, "softmax"}
	}
	return specs
}

// eachFrozen calls f once for each layer with parameters in each test network. It passes the
// original network and a copy in which that layer is frozen.
func eachFrozen(t *testing.T, f func(t *testing.T, whole, frozen *Network)) {
	specs := privateSpecs()
	maps.Copy(specs, unclippableSpecs(false))
	for name, spec := range specs {
		whole := compile(t, spec)
		for _, l := range whole.Layers() {
			if l.Parameters > 0 {
				t.Run(name+"/"+l.Name, func(t *testing.T) {
					layers, err := whole.Freeze([]string{l.Name})
					if err != nil {
						t.Fatal(err)
					}
					f(t, whole, compile(t, Spec{spec.Input, layers, spec.Loss}))
				})
			}
		}
	}
}

// withFrozen returns a copy of params in which the frozen layers' values are taken from others.
func (n *Network) withFrozen(params, others []float32) []float32 {
	params = slices.Clone(params)
	for _, t := range n.Tensors().Frozen() {
		copy(params[t.Offset:][:t.Len()], others[t.Offset:])
	}
	return params
}

func TestFrozenLayersStayAndOthersTakeTheirUsualStep(t *testing.T) {
	eachFrozen(t, func(t *testing.T, whole, frozen *Network) {
		first, x, y := whole.Initial(1), whole.someInputs(5), indices(5, 3)
		for _, o := range []Optimiser{{}, {Kind: "adamw", Decay: .1}, {Kind: "gd", Decay: .1}} {
			var trained [2][]float32
			for i, n := range []*Network{whole, frozen} {
				trained[i] = slices.Clone(first)
				if _, err := newTrainer(t, n, 5).Train(t.Context(), trained[i], x, y,
					TrainConfig{Epochs: 1, Rate: .1, Optimiser: o}); err != nil {
					t.Fatal(err)
				}
			}
			if !slices.Equal(trained[1], frozen.withFrozen(trained[1], first)) {
				t.Errorf("%+v changes the frozen layer", o)
			}
			checkNear(t, trained[1], frozen.withFrozen(trained[0], first), 1e-6)
		}
	})
}

func TestPrivateTrainingPassesFrozenLayers(t *testing.T) {
	const examples, clip = 5, .01
	eachFrozen(t, func(t *testing.T, whole, frozen *Network) {
		if l := frozen.Unclippable(); l != nil {
			if l.Frozen {
				t.Errorf("frozen layer %s stands in the way", l.Name)
			}
			return
		}
		first, x, y := whole.Initial(1), whole.someInputs(examples), indices(examples, 3)
		one, want, zeros := newTrainer(t, whole, 1), make([]float32, whole.size),
			make([]float32, whole.size)
		for i := range int32(examples) {
			g := frozen.withFrozen(one.gradientAt(first, one.load(x, y, []int32{i})), zeros)
			kernel.Axpy(want, float32(min(1, clip/euclidean(g))), g)
		}
		trainer := newTrainer(t, frozen, 1)
		checkNear(t, clippedSum(t, trainer, first, x, y, clip, nil), want, 1e-4)

		p, params := noiseless(clip), slices.Clone(first)
		p.Noise = func(sum []float32) { tile(sum, []float32{1}) }
		_, err := trainer.Train(t.Context(), params, x, y, TrainConfig{Private: p, Rate: 1})
		if err != nil || slices.Equal(params, first) ||
			!slices.Equal(params, frozen.withFrozen(params, first)) {
			t.Errorf("noise must move the trained layers, and only them (%v)", err)
		}
	})
}

func TestNoBackwardPassBelowTheFirstTrainedLayer(t *testing.T) {
	spec := privateSpecs()["conv"]
	layers, err := compile(t, spec).Freeze([]string{"conv*"})
	if err != nil {
		t.Fatal(err)
	}
	passes := newTrainer(t, compile(t, Spec{spec.Input, layers, spec.Loss}), 4).passes
	for i, p := range passes[:len(passes)-1] {
		if p.dout != nil || p.grad != nil {
			t.Errorf("layer %d has room for gradients", i+1)
		}
	}
}

func TestFreezingNamesTheLayers(t *testing.T) {
	n := compile(t, MLP(3, slices.Repeat([]int{2}, 19)...))
	const names = "layers.0, layers.1, layers.2, layers.3, layers.4, layers.5, layers.6, layers.7, " +
		"4 more, layers.12,"
	for pattern, want := range map[string]string{"features.*": `"features.*", which matches no layer`,
		"[": "matches no layer", "layers.*": "leaves no layer to train"} {
		_, err := n.Freeze([]string{"layers.0", pattern})
		if err == nil || !strings.Contains(err.Error(), want) || !strings.Contains(err.Error(), names) {
			t.Errorf("%s: %v, want %s", pattern, err, want)
		}
	}
	for want, layers := range map[string][]LayerSpec{
		"all layers with parameters are frozen (dense1);": {{Kind: "dense", Units: 1, Frozen: true}},
		"no parameters to freeze": {{Kind: "flatten", Frozen: true},
			{Kind: "dense", Units: 1}},
	} {
		_, err := Spec{[]int{2}, layers, "squared"}.Compile()
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%v, want %s", err, want)
		}
	}
}
