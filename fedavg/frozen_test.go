package fedavg

import (
	"fmt"
	"math"
	"slices"
	"testing"

	"choir.example/internal/data/datasets"
	"choir.example/internal/data/samples"
	"choir.example/internal/encoding/raw"
	"choir.example/model"
)

// trainBeside trains a small perceptron for three rounds and returns its tensors by name. If frozen
// is true, each dense layer is followed by a frozen layer that computes the identity.
func trainBeside(t *testing.T, s Settings, frozen, private bool) map[string][]float32 {
	t.Helper()
	for i, units := range []int{4, 3, 2} {
		s.Architecture.Layers = append(s.Architecture.Layers,
			model.LayerSpec{Name: fmt.Sprint("d", i), Kind: "dense", Units: units, Activation: "tanh"})
		if frozen {
			s.Architecture.Layers = append(s.Architecture.Layers,
				model.LayerSpec{Kind: "scale", Frozen: true})
		}
	}
	s.Architecture.Loss = "softmax"
	a, err := s.Algorithm([]int{5}, 2)
	must(t, err)
	set, err := samples.Blobs(7*6, 5, 2, 1, 1)
	must(t, err)
	a.Public = set.X
	global, state := a.Network.Initial(1), a.FirstState()
	for _, tensor := range a.Network.Tensors() {
		// use -0, whose sign is lost if a zero delta is added
		if tensor.Frozen && global[tensor.Offset] == 0 {
			global[tensor.Offset] = float32(math.Copysign(0, -1))
		}
	}
	first := slices.Clone(global)
	for range 3 {
		global = roundOf(t, a, global, state, set, private)
	}
	tensors := map[string][]float32{}
	for _, tensor := range a.Network.Tensors() {
		now, was := global[tensor.Offset:][:tensor.Len()], first[tensor.Offset:][:tensor.Len()]
		if !tensor.Frozen {
			tensors[tensor.Name] = now
		} else if !slices.Equal(raw.Bytes(now), raw.Bytes(was)) {
			t.Errorf("%s has changed from %v to %v", tensor.Name, was, now)
		}
	}
	if slices.Equal(global, first) || a.Size() != 6*4+5*3+4*2 {
		t.Errorf("nothing is learnt, or an update of %d numbers", a.Size())
	}
	return tensors
}

// roundOf runs one round with seven nodes of six examples each.
func roundOf(
	t *testing.T, a *Algorithm, global []float32, state [][]float32, set datasets.Set, private bool,
) []float32 {
	c, err := NewClient(a)
	must(t, err)
	counted := Counted{Sum: NewSum(a.Shape()), Fleet: 7}
	for i := range 7 {
		w := Work{Global: slices.Clone(global), Shared: a.Shared(state), X: set.X[30*i:][:30],
			Y: set.Y[6*i:][:6], Spend: i%2 == 0}
		if private {
			w.Examples, w.Private = 6, &model.Private{Steps: 2, Clip: .1, Divisor: 3,
				Sample: func(int) []int32 { return []int32{0, 2, 5} },
				Noise: func(sum []float32) {
					for k := range sum {
						sum[k] += float32(k) / 100
					}
				}}
		}
		u, err := c.Update(t.Context(), w)
		must(t, err)
		must(t, u.Check(a.Shape()))
		must(t, counted.Sum.Add(u))
		counted.Trusted = u.Clone()
		counted.Each = append(counted.Each, Named{fmt.Sprint(i), counted.Trusted})
	}
	if _, ok := a.Strategy.(Asynchronous); ok {
		global, err = a.Arrived(global, state,
			Buffered{Sum: counted.Sum, Each: counted.Each, Begun: global, Fleet: 7})
	} else {
		global, err = a.Combine(global, state, counted)
	}
	must(t, err)
	return global
}

// Inserting frozen identity layers must not change what the other layers learn, not even by one
// bit.
func TestFrozenLayersAreNoPartOfAnyAlgorithm(t *testing.T) {
	all := map[string]Settings{
		"decay":   {Local: LocalSettings{Optimiser: model.Optimiser{Kind: "adamw", Decay: .1}}},
		"codec":   {Compression: Compression{Codec: CodecAdaptive}},
		"sparse":  {Compression: Compression{Sparse: true}},
		"private": {},
	}
	for _, name := range Strategies() {
		s := map[string]StrategySettings{"fedprox": {Mu: .5}, "q-fedavg": {Q: 1},
			"fedper": {PersonalLast: 1}}[name]
		s.Name = name
		all[name] = Settings{Strategy: s, Local: LocalSettings{Batch: 2}}
	}
	for _, name := range Rules() {
		if name != "mean" && name != "fltrust" {
			all[name] = Settings{Robust: RobustSettings{Rule: name, F: 1}}
		} else {
			all[name] = Settings{Robust: RobustSettings{Rule: name}}
		}
	}
	for name, s := range all {
		t.Run(name, func(t *testing.T) {
			want := trainBeside(t, s, false, name == "private")
			for tensor, got := range trainBeside(t, s, true, name == "private") {
				if !slices.Equal(got, want[tensor]) {
					t.Errorf("%s is %v, want %v", tensor, got, want[tensor])
				}
			}
		})
	}
}
