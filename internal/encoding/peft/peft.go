// Package peft reads the description of an adapter, such as LoRA, that the Python library peft
// trains. The same tensors compute another function under another configuration or on another base
// model, so a model file carries the description along with the tensors.
//
// The package does not interpret the configuration. The trainer checks it.
package peft

import (
	"bytes"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"slices"
	"strings"
	"unicode"

	"choir.example/internal/encoding/safetensors"
)

// maxBytes bounds a description, which travels in the header of every round's model. It has room
// for about 2,000 files or module names.
const maxBytes = 256 << 10

// Adapter describes an adapter.
type Adapter struct {
	Config map[string]any // the content of adapter_config.json; numbers are json.Number
	// Files maps the name of each file of the base model and its tokeniser to the file's SHA-256,
	// in hexadecimal. It may be empty.
	Files map[string]string
}

type encoded struct {
	Config json.RawMessage   `json:"config"`
	Files  map[string]string `json:"files"`
}

// Parse decodes and validates a description.
func Parse(text []byte) (*Adapter, error) {
	if len(text) > maxBytes {
		return nil, fmt.Errorf("the description has %d bytes; expected at most %d", len(text), maxBytes)
	}
	var e encoded
	if err := safetensors.StrictJSON(text, &e); err != nil {
		return nil, fmt.Errorf("expected a JSON object with the keys config and files: %w", err)
	}
	a := &Adapter{Files: maps.Collect(maps.All(e.Files))}
	d := json.NewDecoder(bytes.NewReader(e.Config))
	d.UseNumber() // Python reads 8 and 8.0 as different types
	if d.Decode(&a.Config) != nil || len(a.Config) == 0 {
		return nil, errors.New("config: expected the JSON object of peft's adapter_config.json")
	}
	for _, name := range slices.Sorted(maps.Keys(a.Files)) {
		if !isFileName(name) {
			return nil, fmt.Errorf("files: %.60q is not a path inside the base model's folder", name)
		}
		if sum := a.Files[name]; len(sum) != 2*sha256.Size || strings.Trim(sum, hexDigits) != "" {
			return nil, fmt.Errorf("files: %.60q has the digest %.70q; expected 64 lower-case "+
				"hexadecimal digits", name, sum)
		}
	}
	if n := len(a.Encode()); n > maxBytes { // escapes can make the canonical form longer
		return nil, fmt.Errorf("the description has %d bytes; expected at most %d", n, maxBytes)
	}
	return a, nil
}

const hexDigits = "0123456789abcdef"

// isFileName reports whether name stays inside a folder, and needs no escape in a checksum file.
func isFileName(name string) bool {
	return fs.ValidPath(name) && name != "." && len(name) <= 255 &&
		!strings.ContainsFunc(name, func(r rune) bool { return r == '\\' || !unicode.IsPrint(r) })
}

// Encode returns the description in canonical form: compact JSON with sorted keys.
func (a *Adapter) Encode() []byte { return marshal(encoded{marshal(a.Config), a.Files}) }

func marshal(v any) []byte {
	b, err := json.Marshal(v)
	if err != nil {
		panic(err) // cannot happen: v was decoded from JSON
	}
	return b
}

const layerPrefix = "adapter_"

// LayerName returns the name for the single layer of an external model with this adapter. The name
// ends in a digest of the configuration and the base. It is part of the job's architecture, so
// whatever compares architectures also tells adapters apart. `frozen` holds the digests of the
// base's tensors.
//
// The digest leaves out what differs between two saves of the same adapter: the base's path,
// peft's version, settings that are off (each version adds some), and the order of Python's sets.
// Jobs store the name, so the digest of a description must never change.
func (a *Adapter) LayerName(frozen map[string]string) string {
	config := map[string]any{}
	for key, value := range a.Config {
		switch key {
		case "peft_version", "inference_mode", "auto_mapping":
			continue
		case "base_model_name_or_path", "revision":
			if len(a.Files)+len(frozen) > 0 {
				continue
			}
		case "target_modules", "exclude_modules", "modules_to_save", "target_parameters":
			if list, ok := value.([]any); ok {
				value = slices.SortedFunc(slices.Values(list),
					func(x, y any) int { return bytes.Compare(marshal(x), marshal(y)) })
			}
		}
		if !slices.Contains([]string{"null", "false", "{}", "[]"}, string(marshal(value))) {
			config[key] = value
		}
	}
	sum := sha256.Sum256(marshal([]any{config, a.Files, maps.Collect(maps.All(frozen))}))
	return fmt.Sprintf("%s%x", layerPrefix, sum[:8])
}

// IsLayerName reports whether name is a result of [Adapter.LayerName].
func IsLayerName(name string) bool { return strings.HasPrefix(name, layerPrefix) }

// ConfigFile returns the content of adapter_config.json.
func (a *Adapter) ConfigFile() []byte {
	var b bytes.Buffer
	_ = json.Indent(&b, marshal(a.Config), "", "  ") // the JSON is valid
	return append(b.Bytes(), '\n')
}

// Checksums lists the base's files in the format that sha256sum --check reads.
func (a *Adapter) Checksums() (list []byte) {
	for _, name := range slices.Sorted(maps.Keys(a.Files)) {
		list = fmt.Appendf(list, "%s  %s\n", a.Files[name], name)
	}
	return list
}

// String names the base model and the adapter's main settings.
func (a *Adapter) String() string {
	var parts []string
	for _, key := range []string{"base_model_name_or_path", "peft_type", "r", "lora_alpha",
		"target_modules"} {
		if value := a.Config[key]; value != nil {
			parts = append(parts, fmt.Sprintf("%s %.200s", strings.TrimSuffix(key, "_model_name_or_path"),
				marshal(value)))
		}
	}
	return strings.Join(parts, ", ")
}
