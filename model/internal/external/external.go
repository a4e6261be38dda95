// Package external holds the tensors of an external model, that is, a model that another program
// (the trainer) trains. Tensors keep the trainer's names, shapes and types. Each tensor is trained
// by the federation, personal (it stays on each node), or not trained at all.
//
// Package model uses [Import] to read a job's initial file, and [Encode] and [Decode] to write and
// read model files.
package external

import (
	"cmp"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"iter"
	"maps"
	"path"
	"slices"
	"strings"

	"choir.example/internal/config/setting"
	"choir.example/internal/encoding/raw"
	"choir.example/internal/encoding/safetensors"
	"choir.example/internal/job/generation"
	"choir.example/internal/job/trainercode"
	"choir.example/model/internal/flat"
	"choir.example/model/internal/nn"
)

// External describes the parameters of an external model and holds the model's other tensors.
type External struct {
	// Job is the name of the job. Nodes store their personal tensors under this name.
	Job      string   `json:"job,omitempty"`
	Personal []string `json:"personal,omitempty"` // tensors that each node trains for itself
	// Frozen maps the name of each frozen tensor to its SHA-256. Only the trainers have the values
	// of these tensors.
	Frozen map[string]string `json:"frozen,omitempty"`
	// Types holds the original type of each trained tensor that was not float32. Rounds always use
	// float32, so that small updates are not lost to rounding.
	Types map[string]string `json:"types,omitempty"`
	// Layers holds the model's layers, if the trainer could express them as choir layers.
	Layers []nn.LayerSpec `json:"layers,omitempty"`
	// ONNX graph of the model, with the model's tensors as graph inputs
	Graph []byte `json:"onnx,omitempty"`
	// Adapter is a JSON object that describes a peft adapter, or nil. Its key "config" holds peft's
	// adapter_config.json, and "files" the SHA-256 of each file of the base model and its tokeniser.
	Adapter json.RawMessage `json:"adapter,omitempty"`
	// Code lists the source files of the trainer that made the model, if they are known.
	Code trainercode.Files `json:"code,omitempty"`

	// Predict requests predictions from the trainer. A node sets it for a model that it serves.
	Predict func(x, out []float32) error `json:"-"`
	// Generate requests a text from the trainer. A node sets it together with Predict.
	Generate generation.Func `json:"-"`

	trained []safetensors.Tensor // the model's parameters in order, without their data
	// tensors that rounds do not change: the initial values of personal tensors, and integer
	// tensors
	fixed []safetensors.Tensor
}

// partition classifies the tensors as frozen, personal (trained by each node for itself) or trained
// by the federation. It returns the values of the tensors that the federation trains.
//
// The last two arguments hold name patterns for the personal and the frozen tensors. The tensors in
// the `untrained` set are frozen too, unless they are personal.
func (e *External) partition(
	all []safetensors.Tensor, tied tiedTensors, untrained map[string]bool, personal, frozen []string,
) (params []float32, err error) {
	if err := cmp.Or(e.checkPersonal(personal, all, tied),
		e.checkFrozen(frozen, all, tied)); err != nil {
		return nil, err
	}
	e.Personal = nil
	for _, t := range all {
		widen, float := safetensors.ToFloat32[t.DType]
		switch own := tied.matches(personal, t.Name); {
		case own && tied.matches(frozen, t.Name):
			return nil, setting.Errorf("architecture.personal", " and frozen both match tensor %s", t.Name)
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
		return nil, setting.Errorf("architecture.model",
			" has no floating-point tensor left for federated training")
	}
	if err := e.CheckFinite(0, params); err != nil {
		return nil, setting.Errorf("architecture.model",
			": %w; if the tensor is a constant, such as a mask, list it in architecture.frozen", err)
	}
	return params, nil
}

func matches(patterns []string, name string) bool {
	return slices.ContainsFunc(patterns, func(p string) bool {
		// Replace slashes so that * also matches the slashes in TensorFlow's tensor names.
		ok, _ := path.Match(strings.ReplaceAll(p, "/", "|"), strings.ReplaceAll(name, "/", "|"))
		return ok
	})
}

// checkPersonal checks the patterns for personal tensors. A personal tensor needs an initial value,
// which the tensors that the file lists in e.Frozen lack.
func (e *External) checkPersonal(
	patterns []string, all []safetensors.Tensor, tied tiedTensors,
) error {
	absent := slices.Sorted(maps.Keys(e.Frozen))
	for i, p := range patterns {
		one := patterns[i : i+1]
		at := slices.IndexFunc(absent, func(name string) bool { return tied.matches(one, name) })
		unmatched := checkPatterns("personal", one, all, tied)
		if at >= 0 && unmatched != nil {
			return setting.Errorf("architecture.personal", " contains %.60q, which matches the frozen "+
				"tensor %.100s, whose values are not in the model file; narrow the pattern, or make the "+
				"tensor trainable (in peft, with modules_to_save) and save the model again", p, absent[at])
		}
		if unmatched != nil {
			return unmatched
		}
	}
	return nil
}

// checkFrozen checks the patterns for frozen tensors. A pattern may match only tensors that the
// file lists in e.Frozen.
func (e *External) checkFrozen(
	patterns []string, all []safetensors.Tensor, tied tiedTensors,
) error {
	absent := slices.Collect(maps.Keys(e.Frozen))
	others := slices.DeleteFunc(slices.Clone(patterns), func(p string) bool {
		return slices.ContainsFunc(absent,
			func(name string) bool { return tied.matches([]string{p}, name) })
	})
	return checkPatterns("frozen", others, all, tied)
}

// checkPatterns rejects a pattern that matches no tensor. Otherwise a typo could cause a private
// tensor to be sent.
func checkPatterns(
	key string, patterns []string, all []safetensors.Tensor, tied tiedTensors,
) error {
	for i, p := range patterns {
		fits := func(t safetensors.Tensor) bool { return tied.matches(patterns[i:i+1], t.Name) }
		if !slices.ContainsFunc(all, fits) {
			return setting.Errorf("architecture."+key, " contains %.60q, which matches no tensor of %s", p,
				flat.DescribeTensors(safetensors.ByName(all)))
		}
	}
	return nil
}

// CheckFinite returns an error if params contains a NaN or an infinity. The error names the tensor
// that holds the first such value. `at` is the offset of params within all of the model's
// parameters.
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

// TrainedTensors yields the place and the original type of each trained tensor, in order.
func (e *External) TrainedTensors() iter.Seq2[flat.Tensor, string] {
	return func(yield func(flat.Tensor, string) bool) {
		offset := 0
		for _, t := range e.trained {
			place := flat.Tensor{Name: t.Name, Shape: t.Shape, Offset: offset}
			if !yield(place, cmp.Or(e.Types[t.Name], t.DType)) {
				return
			}
			offset += place.Len()
		}
	}
}

// tensors returns all tensors of the model. The trained tensors share memory with params.
func (e *External) tensors(params []float32) []safetensors.Tensor {
	all := slices.Concat(e.trained, e.fixed)
	for i, t := range e.trained {
		all[i].Body, params = raw.Bytes(params[:flat.NumElements(t.Shape)]), params[flat.NumElements(t.Shape):]
	}
	return all
}

// InOriginalTypes returns all tensors, converted back to the types that they had in the job's
// initial file.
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
