package modelfile

import (
	"fmt"
	"path/filepath"
	"strings"

	"choir.example/cmd/choir/internal/cli"
)

// FormatOf returns the format that the name of a model file stands for.
func FormatOf(path string) string {
	switch ending := strings.ToLower(filepath.Ext(path)); ending {
	case ".onnx", ".c", ".h":
		return ending[1:]
	}
	return "safetensors"
}

// WarnNotONNX warns if a safetensors file is named like an ONNX file.
func WarnNotONNX(t *cli.Terminal, path string) {
	if FormatOf(path) == "onnx" {
		fmt.Fprintf(t.Err, "warning: %s is a safetensors file; choir model export --format onnx "+
			"writes ONNX\n", path)
	}
}
