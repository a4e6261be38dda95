package nn

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"

	"choir.example/internal/config/nearest"
	"choir.example/internal/config/setting"
	"choir.example/model/kernel"
)

// Optimiser says how a gradient becomes a step. The zero value is plain SGD, which takes its steps
// during the backward pass and never stores a gradient. All others cost an additional pass over the
// parameters.
type Optimiser struct {
	// sgd; gd, one step an epoch with the gradient of all examples; momentum (Polyak 1964, as in
	// Sutskever et al. 2013, §2, without dampening); nesterov (the same); rmsprop (Hinton 2012,
	// lecture 6e); adam (Kingma and Ba 2015, Algorithm 1); adamw (Loshchilov and Hutter 2019,
	// Algorithm 2); or adagrad (Duchi et al. 2011); usually sgd
	Kind string `json:"kind,omitempty" yaml:"kind"`
	// for momentum and nesterov: the momentum, in [0, 1); usually 0.9
	Momentum float64 `json:"momentum,omitempty" yaml:"momentum" usual:"0.9"`
	// for adam and adamw: decay of the first moment; usually 0.9
	Beta1 float64 `json:"beta1,omitempty" yaml:"beta1" usual:"0.9"`
	// for adam, adamw and rmsprop: decay of the second moment; usually 0.999, for rmsprop 0.99
	Beta2 float64 `json:"beta2,omitempty" yaml:"beta2" usual:"0.999 of adam and 0.99 of rmsprop"`
	// added to the root of the second moment; usually 1e-8
	Epsilon float64 `json:"epsilon,omitempty" yaml:"epsilon" usual:"1e-8"`
	// weight decay: added to the gradient, for adamw to the step
	Decay float64 `json:"decay,omitempty" yaml:"decay"`
}

// optimisers is the table of optimisers by kind: the number of state values for each parameter, the
// settings it takes beside decay, and its step.
var optimisers = map[string]struct {
	state int
	takes string
	step  func(o Optimiser, rate float64, bias moments, params, grad, first, second []float32)
}{
	"":         {0, "", Optimiser.sgd},
	"sgd":      {0, "", Optimiser.sgd},
	"gd":       {0, "", Optimiser.sgd},
	"momentum": {1, "momentum", Optimiser.momentum},
	"nesterov": {1, "momentum", Optimiser.nesterov},
	"rmsprop":  {1, "beta2 epsilon", Optimiser.rmsprop},
	"adam":     {2, "beta1 beta2 epsilon", Optimiser.adam},
	"adamw":    {2, "beta1 beta2 epsilon", Optimiser.adam},
	"adagrad":  {1, "epsilon", Optimiser.adagrad},
}

// Validate returns an error that names a setting that is out of range, or that the kind does not
// use. Momentum beside plain SGD, for example, would silently have no effect.
func (o Optimiser) Validate() error {
	kind, ok := optimisers[o.Kind]
	if !ok {
		return setting.At("optimiser.kind",
			fmt.Errorf("optimiser %w", &nearest.Unknown{Word: o.Kind, Known: sortedNames(optimisers)}))
	}
	for _, f := range []struct {
		name  string
		value float64
		above string // lower bound for the error; a 0 stands for the usual value
	}{{"momentum", o.Momentum, "above 0"}, {"beta1", o.Beta1, "above 0"},
		{"beta2", o.Beta2, "above 0"}, {"epsilon", o.Epsilon, "above 0"},
		{"decay", o.Decay, "at least 0"}} {
		if !(f.value >= 0 && f.value < 1) {
			return setting.Errorf("optimiser."+f.name, " %v, want %s and below 1", f.value, f.above)
		}
		if f.value != 0 && f.name != "decay" && !slices.Contains(strings.Fields(kind.takes), f.name) {
			return setting.Errorf("optimiser."+f.name, " is not for %s, but for %s", cmp.Or(o.Kind, "sgd"),
				strings.Join(kindsWith(f.name), ", "))
		}
	}
	return nil
}

// kindsWith returns the kinds that take a setting.
func kindsWith(setting string) (kinds []string) {
	for _, kind := range sortedNames(optimisers) {
		if slices.Contains(strings.Fields(optimisers[kind].takes), setting) {
			kinds = append(kinds, kind)
		}
	}
	return kinds
}

// isPlainSGD reports whether steps may be taken during the backward pass.
func (o Optimiser) isPlainSGD() bool { return (o.Kind == "" || o.Kind == "sgd") && o.Decay == 0 }

func (o Optimiser) sgd(rate float64, _ moments, params, grad, _, _ []float32) {
	kernel.Axpby(params, float32(-rate), grad, float32(1-rate*o.Decay))
}

func (o Optimiser) momentum(rate float64, _ moments, params, grad, velocity, _ []float32) {
	kernel.Momentum(params, velocity, grad, kernel.MomentumStep{Keep: float32(cmp.Or(o.Momentum, .9)),
		Decay: float32(o.Decay), FromV: float32(rate)})
}

func (o Optimiser) nesterov(rate float64, _ moments, params, grad, velocity, _ []float32) {
	keep := cmp.Or(o.Momentum, .9)
	kernel.Momentum(params, velocity, grad, kernel.MomentumStep{
		Keep: float32(keep), Decay: float32(o.Decay), FromV: float32(rate * keep), FromG: float32(rate)})
}

// addWeightDecay adds weight decay to a gradient, in place.
func (o Optimiser) addWeightDecay(params, grad []float32) []float32 {
	if o.Decay != 0 {
		kernel.Axpy(grad, float32(o.Decay), params)
	}
	return grad
}

func (o Optimiser) rmsprop(rate float64, _ moments, params, grad, squares, _ []float32) {
	keep := cmp.Or(o.Beta2, .99)
	g := o.addWeightDecay(params, grad)
	kernel.Adaptive(params, g, squares, g,
		kernel.AdaptiveStep{AddM: 1, KeepV: float32(keep), AddV: float32(1 - keep),
			Rate: float32(rate), Root: 1, Epsilon: float32(cmp.Or(o.Epsilon, 1e-8)), Shrink: 1})
}

func (o Optimiser) adagrad(rate float64, _ moments, params, grad, squares, _ []float32) {
	g := o.addWeightDecay(params, grad)
	kernel.Adaptive(params, g, squares, g, kernel.AdaptiveStep{AddM: 1, KeepV: 1, AddV: 1,
		Rate: float32(rate), Root: 1, Epsilon: float32(cmp.Or(o.Epsilon, 1e-8)), Shrink: 1})
}

// moments has one number for each of Adam's two moments.
type moments struct{ first, second float64 }

func (o Optimiser) betas() (beta1, beta2 float64) {
	return cmp.Or(o.Beta1, .9), cmp.Or(o.Beta2, .999)
}

// biasCorrections returns Adam's bias corrections after some steps. It is computed once a step,
// because the powers cost more than the update of an embedding row.
func (o Optimiser) biasCorrections(steps int) moments {
	beta1, beta2 := o.betas()
	return moments{1 - math.Pow(beta1, float64(steps)), 1 - math.Pow(beta2, float64(steps))}
}

func (o Optimiser) adam(rate float64, bias moments, params, grad, mean, squares []float32) {
	beta1, beta2 := o.betas()
	s := kernel.AdaptiveStep{
		KeepM: float32(beta1), AddM: float32(1 - beta1), KeepV: float32(beta2), AddV: float32(1 - beta2),
		Rate:    float32(rate / bias.first),
		Root:    float32(1 / math.Sqrt(bias.second)),
		Epsilon: float32(cmp.Or(o.Epsilon, 1e-8)), Shrink: 1,
	}
	if o.Kind == "adamw" {
		s.Shrink = float32(1 - rate*o.Decay)
	} else {
		o.addWeightDecay(params, grad)
	}
	kernel.Adaptive(params, mean, squares, grad, s)
}

func Proximal(global []float32, mu float64) func(at int, params, grad []float32) {
	return func(at int, params, grad []float32) {
		kernel.Axpy(grad, float32(mu), params)
		kernel.Axpy(grad, float32(-mu), global[at:][:len(grad)])
	}
}
