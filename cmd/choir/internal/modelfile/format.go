package modelfile

import (
	"fmt"
	"path/filepath"
	"strings"

	"choir.example/cmd/choir/internal/cli"
)

// FormatOf returns the format that a model file's extension implies: "onnx", "c", "h" or, by
// default, "safetensors".
func FormatOf(path string) string {
	switch ending := strings.ToLower(filepath.Ext(path)); ending {
	case ".onnx", ".c", ".h":
		return ending[1:]
	}
	return "safetensors"
}

// WarnNotONNX prints a warning if path, which holds a safetensors file, has the extension .onnx.
func WarnNotONNX(t *cli.Terminal, path string) {
	if FormatOf(path) == "onnx" {
		fmt.Fprintf(t.Err, "warning: %s is a safetensors file despite its name; to write ONNX, use "+
			"choir model export --format onnx\n", path)
	}
}
