package external

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"slices"

	"choir.example/internal/config/setting"
	"choir.example/internal/encoding/raw"
	"choir.example/internal/encoding/safetensors"
)

// The file of an external model has the trainer's own names and shapes. The parameters come first,
// as float32 in the order of names, so that they can be used where they lie.

// Key is where a file's metadata have an External, beside the model's description.
const Key = "choir.external"

func parseDescription(f *safetensors.File) (*External, error) {
	e := &External{}
	if err := safetensors.StrictJSON([]byte(cmp.Or(f.Metadata[Key], "{}")), e); err != nil {
		return nil, fmt.Errorf("header: %w", err)
	}
	e.Frozen, e.Types = maps.Collect(maps.All(e.Frozen)), maps.Collect(maps.All(e.Types)) // never nil
	return e, nil
}

// Import reads the file that a training starts from, and returns the parameters. personal and
// frozen are patterns of tensors' names. Errors are about the settings of an architecture.
func Import(file []byte, personal, frozen []string) (e *External, params []float32, err error) {
	f, err := safetensors.Read(file)
	if err == nil {
		e, err = parseDescription(f)
	}
	if err != nil {
		return nil, nil, setting.Errorf("architecture.model", ": not a safetensors file: %w", err)
	}
	untrained, err := parseUntrained(f)
	if err != nil {
		return nil, nil, setting.In("architecture.model", err)
	}
	params, err = e.partition(f.Tensors, tiesOf(f), untrained, personal, frozen)
	return e, params, err
}

// untrainedKey is where a first file's metadata list the tensors that its trainer never changes,
// such as PyTorch's parameters without requires_grad.
const untrainedKey = "choir.frozen"

func parseUntrained(f *safetensors.File) (map[string]bool, error) {
	var names []string
	if err := json.Unmarshal([]byte(cmp.Or(f.Metadata[untrainedKey], "[]")), &names); err != nil {
		return nil, fmt.Errorf("metadata %s: want a JSON list of tensors' names: %w", untrainedKey, err)
	}
	untrained, tensors := map[string]bool{}, safetensors.ByName(f.Tensors)
	for _, name := range names {
		if _, ok := tensors[name]; !ok {
			return nil, fmt.Errorf("metadata %s has %.60q, which is no tensor of the file",
				untrainedKey, name)
		}
		untrained[name] = true
	}
	return untrained, nil
}

// Decode reads what Encode wrote. The parameters share the file's memory.
func Decode(f *safetensors.File) (e *External, params []float32, err error) {
	if e, err = parseDescription(f); err != nil {
		return nil, nil, err
	}
	size := 0
	for _, t := range f.Tensors {
		if t.DType == "F32" && !slices.Contains(e.Personal, t.Name) {
			size, t.Body = size+len(t.Body), nil
			e.trained = append(e.trained, t)
		} else {
			t.Body = slices.Clone(t.Body) // so that the file can go when the parameters do
			e.fixed = append(e.fixed, t)
		}
	}
	return e, raw.Floats(f.Body[:size]), nil
}

// Encode returns the file of a model with a description, in parts that share the model's memory.
func Encode(e *External, description string, params []float32) ([][]byte, error) {
	about, err := json.Marshal(e)
	if err != nil {
		return nil, err
	}
	metadata := map[string]string{safetensors.Key: description, Key: string(about), "format": "pt"}
	return safetensors.Parts(metadata, e.tensors(params))
}

// Trained returns the tensors that the federation trains. They share the parameters' memory.
func Trained(e *External, params []float32) []safetensors.Tensor {
	return e.tensors(params)[:len(e.trained)]
}

// All returns all tensors, the trained ones in float32. They share the parameters' memory.
func All(e *External, params []float32) []safetensors.Tensor { return e.tensors(params) }
