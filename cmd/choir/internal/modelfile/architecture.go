package modelfile

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"strings"

	"choir.example/internal/config/yamlfile"
	"choir.example/internal/usererr"
	"choir.example/model"
)

// ArchitectureFlags name an architecture or its file.
type ArchitectureFlags struct {
	Spec    string `arg:"" help:"A name such as cnn, a YAML file of layers, or a .safetensors or .onnx model file."`
	Input   []int  `help:"With a name: the shape of an example, features or height,width,channels. Default: the architecture's own." placeholder:"N,..."`
	Outputs int    `help:"With a name: the number of outputs, one for each class, or 1. Default: the architecture's own." placeholder:"N"`
}

// Read reads the architecture that the flags name. Warnings go to the writer.
func (f ArchitectureFlags) Read(warnings io.Writer) (model.Spec, error) {
	_, err := os.Stat(f.Spec)
	if file := err == nil || strings.ContainsAny(f.Spec, "./"); file {
		if f.Input != nil || f.Outputs != 0 {
			return model.Spec{},
				usererr.Usage("--input and --outputs need the name of an architecture; a file has its own", "")
		}
		if IsFile(f.Spec) {
			m, err := Read(f.Spec, warnings)
			if err != nil {
				return model.Spec{}, err
			}
			return m.Network.Spec(), nil
		}
		return readSpec(f.Spec)
	}
	spec, err := model.Named(f.Spec, f.Input, f.Outputs)
	if err != nil && !IsArchitecture(f.Spec) {
		return spec, usererr.WithHint(err,
			"if you mean a file, write a dot or a slash in its name; "+usererr.Suggest(f.Spec,
				model.Architectures()))
	}
	return spec, err
}

// IsArchitecture reports whether there is an architecture with this name.
func IsArchitecture(name string) bool {
	for _, n := range model.Architectures() {
		if n == name {
			return true
		}
	}
	return false
}

// readSpec reads an architecture from a YAML file and checks that it compiles. Errors name the
// line.
func readSpec(path string) (spec model.Spec, err error) {
	lines, err := yamlfile.ReadLines(path, &spec)
	if err != nil {
		if errors.Is(err, fs.ErrNotExist) {
			return spec, usererr.WithHint(err,
				"architectures that need no file: "+strings.Join(model.Architectures(), ", "))
		}
		return spec, err
	}
	if _, err = spec.Compile(); err == nil {
		return spec, nil
	}
	if wrong := (*model.SpecError)(nil); errors.As(err, &wrong) {
		if line, ok := lines[wrong.Part]; ok {
			return spec, fmt.Errorf("%s:%d: %w", path, line, wrong)
		}
		err = fmt.Errorf("key %s is missing: %w", wrong.Part, wrong)
	}
	return spec, fmt.Errorf("%s: %w", path, err)
}
