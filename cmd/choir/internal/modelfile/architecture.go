package modelfile

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"slices"
	"strings"

	"choir.example/internal/config/nearest"
	"choir.example/internal/config/yamlfile"
	"choir.example/internal/usererr"
	"choir.example/model"
)

// ArchitectureFlags are the command-line arguments that select an architecture by name or from a
// file.
type ArchitectureFlags struct {
	Spec    string `arg:"" help:"An architecture name such as cnn, a YAML file of layers, or a .safetensors or .onnx model file."`
	Input   []int  `help:"Input shape for a named architecture: the number of features, or height,width,channels. The default depends on the architecture." placeholder:"N,..."`
	Outputs int    `help:"Number of outputs for a named architecture: one per class, or 1. The default depends on the architecture." placeholder:"N"`
}

// Read returns the architecture that the flags select. It prints any warnings to the given writer.
// otherNames are the models that the caller handles itself; errors list them among the choices.
func (f ArchitectureFlags) Read(warnings io.Writer, otherNames ...string) (model.Spec, error) {
	known := append(model.Architectures(), otherNames...)
	slices.Sort(known)
	_, err := os.Stat(f.Spec)
	if file := err == nil || strings.ContainsAny(f.Spec, "./"); file {
		if f.Input != nil || f.Outputs != 0 {
			return model.Spec{},
				usererr.Usage("--input and --outputs apply only to a named architecture; a file defines its "+
					"own input and outputs", "")
		}
		if IsFile(f.Spec) {
			m, err := Read(f.Spec, warnings)
			if err != nil {
				return model.Spec{}, err
			}
			return m.Network.Spec(), nil
		}
		return readSpec(f.Spec, known)
	}
	if !IsArchitecture(f.Spec) {
		return model.Spec{}, unknownArchitecture(f.Spec, known)
	}
	return model.Named(f.Spec, f.Input, f.Outputs)
}

func unknownArchitecture(name string, known []string) error {
	hint := "if you meant a file, include a dot or a slash in its path"
	if name == "baskets" || name == "counts" {
		hint = "to train this recommender, set recommend: " + name + " in a job file"
	} else if similar := nearest.Word(name, known); similar != "" {
		hint += "; " + usererr.DidYouMean(similar)
	}
	unknown := &nearest.Unknown{Word: name, Known: known}
	return usererr.WithHint(fmt.Errorf("architecture %w", unknown), hint)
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

// readSpec reads an architecture from a YAML file and checks that it compiles. Errors include the
// line number. If the file does not exist, the hint lists the known names.
func readSpec(path string, known []string) (spec model.Spec, err error) {
	lines, err := yamlfile.ReadLines(path, &spec)
	if err != nil {
		if errors.Is(err, fs.ErrNotExist) {
			return spec, usererr.WithHint(err,
				"the built-in architectures are: "+strings.Join(known, ", "))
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
