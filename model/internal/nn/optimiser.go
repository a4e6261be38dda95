package nn

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"

	"choir.example/internal/config/nearest"
	"choir.example/internal/config/setting"
	"choir.example/internal/kernel"
)

// Optimiser configures how gradients update the parameters. The zero value is plain SGD, which
// updates the parameters during the backward pass and never stores a gradient. All other optimisers
// need an additional pass over the parameters.
type Optimiser struct {
	// The algorithm: sgd (the default); gd (full-batch gradient descent, one step per epoch);
	// momentum (Polyak 1964, as in Sutskever et al. 2013, §2, without dampening); nesterov (also as
	// in Sutskever et al.); rmsprop (Hinton 2012, lecture 6e); adam (Kingma and Ba 2015, Algorithm
	// 1); adamw (Loshchilov and Hutter 2019, Algorithm 2); or adagrad (Duchi et al. 2011).
	Kind string `json:"kind,omitempty" yaml:"kind"`
	// The momentum coefficient, in [0, 1). It applies only to the optimisers momentum and nesterov.
	// The default is 0.9.
	Momentum float64 `json:"momentum,omitempty" yaml:"momentum" usual:"0.9" zero:"valid"`
	// The decay rate of the first moment for adam and adamw. The default is 0.9.
	Beta1 float64 `json:"beta1,omitempty" yaml:"beta1" usual:"0.9" zero:"valid"`
	// The decay rate of the second moment. The default is 0.999 for adam and adamw, and 0.99 for
	// rmsprop.
	Beta2 float64 `json:"beta2,omitempty" yaml:"beta2" usual:"0.999, or 0.99 for rmsprop" zero:"valid"`
	// A constant added to the square root of the second moment for numerical stability. The default
	// is 1e-8.
	Epsilon float64 `json:"epsilon,omitempty" yaml:"epsilon" usual:"1e-8"`
	// The weight decay. It is added to the gradient, except by adamw, which applies it directly to
	// the weights.
	Decay float64 `json:"decay,omitempty" yaml:"decay"`
}

// optimisers describes each kind of optimiser: the number of state values that it keeps per
// parameter, the names of its settings, and its update function. The "decay" setting is not listed,
// because all optimisers accept it.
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

// Validate returns an error if a setting is out of range or is not used by this kind of optimiser.
// For example, it rejects momentum with plain SGD, where the setting would silently have no effect.
func (o Optimiser) Validate() error {
	kind, ok := optimisers[o.Kind]
	if !ok {
		return setting.At("optimiser.kind",
			fmt.Errorf("optimiser %w", &nearest.Unknown{Word: o.Kind, Known: sortedNames(optimisers)}))
	}
	for _, f := range []struct {
		name  string
		value float64
		// `above` is the text that describes the setting's lower bound in error messages, such as
		// "above 0". A setting of 0 is still accepted, because 0 selects the default.
		above string
	}{{"momentum", o.Momentum, "of at least 0"}, {"beta1", o.Beta1, "of at least 0"},
		{"beta2", o.Beta2, "of at least 0"}, {"epsilon", o.Epsilon, "above 0"},
		{"decay", o.Decay, "of at least 0"}} {
		if !(f.value >= 0 && f.value < 1) {
			return setting.Errorf("optimiser."+f.name, " is %v; expected a value %s and below 1",
				f.value, f.above)
		}
		if f.value != 0 && f.name != "decay" && !slices.Contains(strings.Fields(kind.takes), f.name) {
			return setting.Errorf("optimiser."+f.name, " does not apply to %s; it applies only to %s",
				cmp.Or(o.Kind, "sgd"),
				strings.Join(kindsWith(f.name), ", "))
		}
	}
	return nil
}

// kindsWith returns the kinds of optimiser that accept the setting.
func kindsWith(setting string) (kinds []string) {
	for _, kind := range sortedNames(optimisers) {
		if slices.Contains(strings.Fields(optimisers[kind].takes), setting) {
			kinds = append(kinds, kind)
		}
	}
	return kinds
}

// isPlainSGD reports whether o is SGD without weight decay, which can update the parameters during
// the backward pass.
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

// moments holds a value for Adam's first moment and a value for its second moment.
type moments struct{ first, second float64 }

func (o Optimiser) betas() (beta1, beta2 float64) {
	return cmp.Or(o.Beta1, .9), cmp.Or(o.Beta2, .999)
}

// biasCorrections returns Adam's bias corrections after the given number of steps. Callers compute
// them once per step, because math.Pow costs more than updating an embedding row.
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
