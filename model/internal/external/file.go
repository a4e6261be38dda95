package external

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"slices"

	"choir.example/internal/config/setting"
	"choir.example/internal/encoding/peft"
	"choir.example/internal/encoding/raw"
	"choir.example/internal/encoding/safetensors"
)

// An external model's file uses the trainer's own tensor names and shapes. The parameters come
// first, as float32 and sorted by name, so that they can be used in place without copying.

// Key is the safetensors metadata key under which a model file stores its External as JSON.
const Key = "choir.external"

func parseDescription(f *safetensors.File) (*External, error) {
	e := &External{}
	if err := safetensors.StrictJSON([]byte(cmp.Or(f.Metadata[Key], "{}")), e); err != nil {
		return nil, fmt.Errorf("header: %w", err)
	}
	// The JSON may omit either map. Copying the maps ensures that neither is nil.
	e.Frozen, e.Types = maps.Collect(maps.All(e.Frozen)), maps.Collect(maps.All(e.Types))
	if err := e.Code.Check(); err != nil {
		return nil, fmt.Errorf("header: %w", err)
	}
	if e.Adapter == nil {
		return e, nil
	}
	if err := e.setAdapter(e.Adapter); err != nil {
		return nil, fmt.Errorf("header: adapter: %w", err)
	}
	return e, nil
}

// adapterKey is the metadata key under which an initial file describes its adapter.
const adapterKey = "choir.adapter"

// setAdapter validates the description of an adapter, and stores it in canonical form.
func (e *External) setAdapter(text []byte) error {
	a, err := peft.Parse(text)
	if err == nil {
		e.Adapter = a.Encode()
	}
	return err
}

// LayerName returns the name of the model's single layer. It is "" unless the model describes an
// adapter.
func LayerName(e *External) string {
	a, err := peft.Parse(e.Adapter)
	if err != nil {
		return ""
	}
	return a.LayerName(e.Frozen)
}

// Import reads a job's initial safetensors file and returns the model's description and parameters.
// `personal` and `frozen` are glob patterns for tensor names. An error names the invalid setting in
// the job's `architecture` section.
func Import(file []byte, personal, frozen []string) (e *External, params []float32, err error) {
	f, err := safetensors.Read(file)
	if err == nil {
		e, err = parseDescription(f)
	}
	if err != nil {
		return nil, nil, setting.Errorf("architecture.model", ": not a safetensors file: %w", err)
	}
	if text, ok := f.Metadata[adapterKey]; ok {
		if err := e.setAdapter([]byte(text)); err != nil {
			return nil, nil, setting.Errorf("architecture.model", ": metadata %s: %w", adapterKey, err)
		}
	}
	if text, ok := f.Metadata[codeKey]; ok {
		e.Code = nil
		err := json.Unmarshal([]byte(text), &e.Code)
		if err = cmp.Or(err, e.Code.Check()); err != nil {
			return nil, nil, setting.Errorf("architecture.model", ": metadata %s: %w", codeKey, err)
		}
	}
	untrained, err := parseUntrained(f, e.Frozen)
	if err != nil {
		return nil, nil, setting.In("architecture.model", err)
	}
	params, err = e.partition(f.Tensors, tiesOf(f, e.Frozen), untrained, personal, frozen)
	return e, params, err
}

// untrainedKey is the metadata key under which an initial file lists the tensors that its trainer
// never changes, such as PyTorch parameters without requires_grad.
const untrainedKey = "choir.frozen"

func parseUntrained(f *safetensors.File, frozen map[string]string) (map[string]bool, error) {
	var names []string
	if err := json.Unmarshal([]byte(cmp.Or(f.Metadata[untrainedKey], "[]")), &names); err != nil {
		return nil, fmt.Errorf("metadata %s: expected a JSON list of tensor names: %w", untrainedKey, err)
	}
	untrained, tensors := map[string]bool{}, safetensors.ByName(f.Tensors)
	for _, name := range names {
		if _, ok := tensors[name]; !ok && frozen[name] == "" {
			return nil, fmt.Errorf("metadata %s lists %.60q, but the file has no such tensor",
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
			// Copy the tensor's data, so that the file's memory can be freed once the parameters
			// are no longer used.
			t.Body = slices.Clone(t.Body)
			e.fixed = append(e.fixed, t)
		}
	}
	return e, raw.Floats(f.Body[:size]), nil
}

// Encode serialises the model and its description as a safetensors file. It returns the file as a
// list of byte slices that share the model's memory.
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

// All returns all of the model's tensors. The trained tensors are float32, and share their memory
// with `params`.
func All(e *External, params []float32) []safetensors.Tensor { return e.tensors(params) }
