// Package modelfile reads and writes models and architectures as files.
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

// IsFile reports whether an argument names a model file, and no release or architecture.
func IsFile(name string) bool { return strings.HasSuffix(name, Suffix) || IsImported(name) }

// Read reads what choir train, choir model pull or choir model export wrote, or another program's
// ONNX graph. A network without a schema has a variant, too. Warnings go to the writer.
func Read(path string, warnings io.Writer) (*model.Model, error) {
	return ReadWith(path, &encoderloader.Files{}, warnings)
}

// ReadWith is Read, and adds the encoders that the file carries to files.
func ReadWith(path string, files *encoderloader.Files, warnings io.Writer) (*model.Model, error) {
	if IsImported(path) {
		return readONNX(path, model.ONNXSource{Warn: warnTo(warnings, path)})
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

// AsVariant returns the model as another variant: the same one, or an int8 variant of float
// weights. prune is the share of weights that pruned-int8 lacks.
func AsVariant(m *model.Model, variant string, prune cli.Percent) (*model.Model, error) {
	possible := map[string][]string{model.VariantFloat32: {model.VariantInt8, model.VariantPrunedInt8},
		model.VariantStudent: {model.VariantStudentInt8}}[m.Variant]
	switch {
	case variant == "" || variant == m.Variant:
		return m, nil
	case !slices.Contains(possible, variant):
		hint := strings.Join(append([]string{"export it without --variant"}, possible...),
			", or --variant ")
		return nil, usererr.WithHint(
			fmt.Errorf("a model in %s cannot be exported as %s", m.Variant, variant), hint)
	}
	m, err := m.Native()
	if err != nil {
		return nil, fmt.Errorf("make %s: %w", variant, err)
	}
	if variant == model.VariantPrunedInt8 {
		return compress.Prune(m, float64(prune)/100, nil)
	}
	return compress.Int8(m)
}
