// Package modelfile reads model and architecture files for the choir commands. Read loads a
// safetensors, ONNX, XGBoost or LightGBM model. Source.Load also checks an imported model against
// validation rows and the original model's predictions. ArchitectureFlags selects an architecture.
package modelfile

import (
	"fmt"
	"io"
	"os"
	"slices"
	"strings"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/cmd/choir/internal/encoderloader"
	"choir.example/internal/usererr"
	"choir.example/model"
	"choir.example/model/compress"
)

// Suffix is the suffix of choir's model files.
const Suffix = ".safetensors"

// IsFile reports whether a command-line argument refers to a model file rather than a release or an
// architecture.
func IsFile(name string) bool { return strings.HasSuffix(name, Suffix) || IsImported(name) }

// Read reads a model file written by `choir train`, `choir model pull` or `choir model export`. It
// also imports models from other programs. If the model has no schema, Read infers its variant from
// the weights. Any warnings are printed to the given writer.
func Read(path string, warnings io.Writer) (*model.Model, error) {
	return ReadWith(path, &encoderloader.Files{}, warnings)
}

// ReadWith is like Read, but also extracts the text encoders that are embedded in the model file
// and adds them to `files`.
func ReadWith(path string, files *encoderloader.Files, warnings io.Writer) (*model.Model, error) {
	return read(path, files, warnTo(warnings, path))
}

// read passes the unknown keys and the untested version of an imported model to untested.
func read(path string, files *encoderloader.Files, untested func(string)) (*model.Model, error) {
	if IsImported(path) {
		return readONNX(path, model.ONNXSource{Warn: untested})
	}
	body, err := os.ReadFile(path)
	if err != nil {
		return nil, usererr.FileError("model", err)
	}
	if body, err = files.Detach(body); err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	m, err := model.DecodeAny(body)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	sparse := func(t model.Int8Tensor) bool { return t.Sparse }
	switch {
	case m.Schema != nil:
	case slices.ContainsFunc(m.Quantised, sparse):
		m.Variant = model.VariantPrunedInt8
	case m.Quantised != nil:
		m.Variant = model.VariantInt8
	default:
		m.Variant = model.VariantFloat32
	}
	return m, nil
}

// AsVariant converts a model to the given variant. The only possible conversion is from float
// weights to an int8 variant. AsVariant returns m itself if the variant is "" or m already has that
// variant. The prune argument is the share of weights to prune for pruned-int8.
func AsVariant(m *model.Model, variant string, prune cli.Percent) (*model.Model, error) {
	possible := map[string][]string{model.VariantFloat32: {model.VariantInt8, model.VariantPrunedInt8},
		model.VariantStudent: {model.VariantStudentInt8}}[m.Variant]
	switch {
	case variant == "" || variant == m.Variant:
		return m, nil
	case !slices.Contains(possible, variant):
		hint := strings.Join(append([]string{"export the model without --variant"}, possible...),
			", or with --variant ")
		return nil, usererr.WithHint(
			fmt.Errorf("the %s variant of a model cannot be exported as %s", m.Variant, variant), hint)
	}
	m, err := m.Native()
	if err != nil {
		return nil, fmt.Errorf("convert to %s: %w", variant, err)
	}
	if variant == model.VariantPrunedInt8 {
		return compress.Prune(m, float64(prune)/100, nil)
	}
	return compress.Int8(m)
}
