package modelfile

import (
	"path/filepath"
	"strings"

	"choir.example/internal/usererr"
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

// CheckName refuses a name whose extension promises ONNX or GGUF for a file in another format.
func CheckName(path, format string) error {
	switch {
	case strings.EqualFold(filepath.Ext(path), ".gguf"):
		return usererr.Usage("choir writes no GGUF, but the file is named "+path,
			"choose another name; to convert an adapter for llama.cpp, see docs/how-to/language-models.md")
	case FormatOf(path) == "onnx" && format != "onnx":
		return usererr.Usage(path+" would not be an ONNX file, but have the format "+format,
			"choose another name; to write ONNX, use choir model export --format onnx")
	}
	return nil
}
