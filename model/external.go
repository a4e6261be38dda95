package model

import (
	"cmp"
	"crypto/sha256"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"os"
	"path"
	"slices"
	"strings"

	"choir.example/internal/raw"
	"choir.example/internal/setting"
	"choir.example/model/internal/data"
)

// ExternalName names the architecture, and the one layer, of a model that another program trains.
const ExternalName = "external"

// ErrExternal says that only a model's own trainer can run it.
var ErrExternal = errors.New("only its trainer can run an external model")

// external stands for all layers of such a model. It knows only how many parameters the federation
// trains, and how many outputs there are.
type external struct{ parameters, outputs int }

func newExternal(l LayerSpec, _ [][]int) (layer, error) {
	return external{l.Dim, l.Units}, cmp.Or(checkRange("units", l.Units, 1, maxWidth),
		checkRange("dim", l.Dim, 1, maxParameters))
}

func (e external) output() []int            { return []int{e.outputs} }
func (e external) size() int                { return e.parameters }
func (e external) tensors() []Tensor        { return []Tensor{{Name: "all", Shape: []int{e.parameters}}} }
func (external) flops() int64               { return 0 }
func (external) scratch(int) int            { return 0 }
func (external) work(int) int               { return 0 }
func (external) init([]float32, *rand.Rand) {}

// Trainers and exports refuse the network before they get here, and predictions are no numbers.
func (external) backward(*pass)                              {}
func (external) onnx(_ *onnxGraph, in []onnxValue) onnxValue { return in[0] }
func (external) forward(p *pass)                             { fillNaN(p.out) }

func fillNaN(x []float32) {
	for i := range x {
		x[i] = float32(math.NaN())
	}
}

// IsExternal reports whether another program trains and runs the network.
func (n *Network) IsExternal() bool { return n.last().kind == ExternalName }

// IsExternal reports whether another program trains and runs the architecture.
func (a Architecture) IsExternal() bool {
	return a.Name == ExternalName || len(a.Layers) > 0 && a.Layers[0].Kind == ExternalName
}

// External says what the parameters of an external model are, and holds its other tensors.
type External struct {
	Job      string            `json:"job,omitempty"`      // under which nodes keep their personal tensors
	Personal []string          `json:"personal,omitempty"` // tensors that each node trains for itself
	Frozen   map[string]string `json:"frozen,omitempty"`   // SHA-256 of tensors that only trainers have
	// type of each tensor that was not float32. Rounds keep float32, so that small changes add up
	Types map[string]string `json:"types,omitempty"`
	// the model's layers, if the trainer could say them in choir's terms
	Layers []LayerSpec `json:"layers,omitempty"`
	Graph  []byte      `json:"onnx,omitempty"` // an ONNX file that has the tensors as inputs

	// Predict asks the trainer for outputs. A node sets it for a model that it serves.
	Predict func(x, out []float32) error `json:"-"`

	trained []tensor // without bodies: the model's parameters, in order
	fixed   []tensor // first values of personal tensors, and integers
}

// ReadExternal reads the safetensors file that an external architecture starts from. The model has
// no schema yet; schema only decides the loss, and may be nil.
func (a Architecture) ReadExternal(
	h Head, input []int, outputs int, schema *data.Schema,
) (*Model, error) {
	if a.Layers != nil || a.Hidden != nil {
		return nil, setting.Errorf("architecture", ": an external model has its layers in its trainer")
	}
	if a.Model == "" {
		return nil, setting.Errorf("architecture",
			": external needs model, the safetensors file that the training starts from")
	}
	file, err := os.ReadFile(a.Model)
	if err != nil {
		return nil, setting.In("architecture.model", err)
	}
	_, e, all, err := readAnyTensors(file)
	if err != nil {
		return nil, setting.Errorf("architecture.model", ": not a safetensors file: %w", err)
	}
	m := &Model{External: e}
	if m.Params, err = e.divide(all, tiesOf(file, all), a.Personal, a.Frozen); err != nil {
		return nil, err
	}
	loss := "softmax"
	if outputs == 1 {
		loss = "logistic"
	}
	layer := LayerSpec{Kind: ExternalName, Units: outputs, Dim: len(m.Params)}
	if len(h.Quantiles) > 0 {
		layer.Units = WindowOutputs
	}
	a = Architecture{Layers: []LayerSpec{layer}, Loss: cmp.Or(a.For(schema).Loss, loss)}
	spec, err := h.Spec(a, input, outputs)
	if err == nil {
		m.Network, err = spec.Compile()
	}
	return m, err
}

// Architecture returns the network's layers as jobs name them.
func (n *Network) Architecture() Architecture {
	return Architecture{Layers: n.spec.Layers, Loss: n.spec.Loss}
}

// divide sorts tensors into frozen, personal and trained ones, and returns the parameters.
func (e *External) divide(
	all []tensor, tied ties, personal, frozen []string,
) (params []float32, err error) {
	if err := cmp.Or(checkPatterns("personal", personal, all, tied),
		checkPatterns("frozen", frozen, all, tied)); err != nil {
		return nil, err
	}
	e.Personal = nil
	for _, t := range all {
		widen, float := widens[t.dtype]
		switch own := tied.matches(personal, t.name); {
		case own && tied.matches(frozen, t.name):
			return nil, setting.Errorf("architecture.personal", " and frozen both name tensor %s", t.name)
		case tied.matches(frozen, t.name):
			e.Frozen[t.name] = fmt.Sprintf("%x", sha256.Sum256(t.body))
		case own:
			e.Personal, e.fixed = append(e.Personal, t.name), append(e.fixed, t)
		case !float:
			e.fixed = append(e.fixed, t)
		default:
			if t.dtype != "F32" {
				e.Types[t.name] = t.dtype
			}
			params = widen(params, t.body)
			e.trained = append(e.trained, tensor{name: t.name, dtype: "F32", shape: t.shape})
		}
	}
	if len(params) == 0 {
		return nil, setting.Errorf("architecture.model", " leaves no tensor of floats to train together")
	}
	if err := e.CheckFinite(0, params); err != nil {
		return nil, setting.Errorf("architecture.model",
			": %w; name a constant, such as a mask, in architecture.frozen", err)
	}
	return params, nil
}

func matches(patterns []string, name string) bool {
	return slices.ContainsFunc(patterns, func(p string) bool {
		// a star also stands for the slashes in TensorFlow's names
		ok, _ := path.Match(strings.ReplaceAll(p, "/", "|"), strings.ReplaceAll(name, "/", "|"))
		return ok
	})
}

// checkPatterns refuses a pattern that names nothing: a typing error must not send a private
// tensor.
func checkPatterns(key string, patterns []string, all []tensor, tied ties) error {
	for i, p := range patterns {
		fits := func(t tensor) bool { return tied.matches(patterns[i:i+1], t.name) }
		if !slices.ContainsFunc(all, fits) {
			named := map[string]tensor{}
			for _, t := range all {
				named[t.name] = t
			}
			return setting.Errorf("architecture."+key, " has %.60q, which names no tensor of %s", p,
				describeTensors(named))
		}
	}
	return nil
}

// CheckFinite names the tensor of the first value that is not finite, among parameters from at on.
func (e *External) CheckFinite(at int, params []float32) error {
	if Finite(params) {
		return nil
	}
	i := notFinite(params)
	at += i
	for _, t := range e.trained {
		if at < values(t.shape) {
			return fmt.Errorf("value %d of tensor %s is %v", at, t.name, params[i])
		}
		at -= values(t.shape)
	}
	return ErrNaN
}

// tensors returns all tensors of the model with these parameters, whose memory they share.
func (e *External) tensors(params []float32) []tensor {
	all := slices.Concat(e.trained, e.fixed)
	for i, t := range e.trained {
		all[i].body, params = raw.Bytes(params[:values(t.shape)]), params[values(t.shape):]
	}
	return all
}
