// Package external keeps the tensors of a model that another program trains, under that program's
// own names, shapes and types. It sorts them into those that the federation trains, those that stay
// on each node, and those that nobody trains.
package external

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"path"
	"slices"
	"strings"

	"choir.example/internal/config/setting"
	"choir.example/internal/encoding/raw"
	"choir.example/internal/encoding/safetensors"
	"choir.example/model/internal/flat"
	"choir.example/model/internal/nn"
)

// External says what the parameters of an external model are, and holds its other tensors.
type External struct {
	Job      string            `json:"job,omitempty"`      // under which nodes keep their personal tensors
	Personal []string          `json:"personal,omitempty"` // tensors that each node trains for itself
	Frozen   map[string]string `json:"frozen,omitempty"`   // SHA-256 of tensors that only trainers have
	// type of each tensor that was not float32. Rounds keep float32, so that small changes add up
	Types map[string]string `json:"types,omitempty"`
	// the model's layers, if the trainer could say them in choir's terms
	Layers []nn.LayerSpec `json:"layers,omitempty"`
	Graph  []byte         `json:"onnx,omitempty"` // an ONNX file that has the tensors as inputs

	// Predict asks the trainer for outputs. A node sets it for a model that it serves.
	Predict func(x, out []float32) error `json:"-"`

	trained []safetensors.Tensor // without bodies: the model's parameters, in order
	fixed   []safetensors.Tensor // first values of personal tensors, and integers
}

// partition sorts tensors into frozen, personal and trained ones, and returns the parameters. The
// tensors in untrained are frozen without a pattern, unless they are personal.
func (e *External) partition(
	all []safetensors.Tensor, tied tiedTensors, untrained map[string]bool, personal, frozen []string,
) (params []float32, err error) {
	if err := cmp.Or(checkPatterns("personal", personal, all, tied),
		checkPatterns("frozen", frozen, all, tied)); err != nil {
		return nil, err
	}
	e.Personal = nil
	for _, t := range all {
		widen, float := safetensors.ToFloat32[t.DType]
		switch own := tied.matches(personal, t.Name); {
		case own && tied.matches(frozen, t.Name):
			return nil, setting.Errorf("architecture.personal", " and frozen both name tensor %s", t.Name)
		case tied.matches(frozen, t.Name), untrained[t.Name] && !own:
			e.Frozen[t.Name] = fmt.Sprintf("%x", sha256.Sum256(t.Body))
		case own:
			e.Personal, e.fixed = append(e.Personal, t.Name), append(e.fixed, t)
		case !float:
			e.fixed = append(e.fixed, t)
		default:
			if t.DType != "F32" {
				e.Types[t.Name] = t.DType
			}
			params = widen(params, t.Body)
			e.trained = append(e.trained, safetensors.Tensor{Name: t.Name, DType: "F32", Shape: t.Shape})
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
func checkPatterns(
	key string, patterns []string, all []safetensors.Tensor, tied tiedTensors,
) error {
	for i, p := range patterns {
		fits := func(t safetensors.Tensor) bool { return tied.matches(patterns[i:i+1], t.Name) }
		if !slices.ContainsFunc(all, fits) {
			return setting.Errorf("architecture."+key, " has %.60q, which names no tensor of %s", p,
				flat.DescribeTensors(safetensors.ByName(all)))
		}
	}
	return nil
}

// CheckFinite names the tensor of the first value that is not finite, among parameters from at on.
func (e *External) CheckFinite(at int, params []float32) error {
	i := flat.IndexNonFinite(params)
	if i < 0 {
		return nil
	}
	at += i
	for _, t := range e.trained {
		if at < flat.NumElements(t.Shape) {
			return fmt.Errorf("value %d of tensor %s is %v", at, t.Name, params[i])
		}
		at -= flat.NumElements(t.Shape)
	}
	return flat.ErrNaN
}

// tensors returns all tensors of the model with these parameters, whose memory they share.
func (e *External) tensors(params []float32) []safetensors.Tensor {
	all := slices.Concat(e.trained, e.fixed)
	for i, t := range e.trained {
		all[i].Body, params = raw.Bytes(params[:flat.NumElements(t.Shape)]), params[flat.NumElements(t.Shape):]
	}
	return all
}

// InOriginalTypes returns all tensors in the types that they began with.
func InOriginalTypes(e *External, params []float32) []safetensors.Tensor {
	all := e.tensors(params)
	for i, t := range all[:len(e.trained)] {
		if narrow := safetensors.FromFloat32[e.Types[t.Name]]; narrow != nil {
			all[i].DType, all[i].Body = e.Types[t.Name], nil
			for _, v := range raw.Floats(t.Body) {
				all[i].Body = narrow(all[i].Body, v)
			}
		}
	}
	return all
}
