package modelfile

import (
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"

	"choir.example/internal/modelimport"
	"choir.example/internal/usererr"
	"choir.example/model"
)

// IsONNX reports whether name has the extension .onnx.
func IsONNX(name string) bool { return strings.EqualFold(filepath.Ext(name), ".onnx") }

// IsImported reports whether name is an ONNX, XGBoost or LightGBM model file.
func IsImported(name string) bool { return IsONNX(name) || boosterKind(name) != modelimport.Other }

func boosterKind(name string) modelimport.Kind {
	info, err := os.Stat(name)
	// Inspect only regular files. Reading the first bytes of a pipe would remove them from the
	// input.
	if err != nil || !info.Mode().IsRegular() {
		return modelimport.Other
	}
	f, err := os.Open(name)
	if err != nil {
		return modelimport.Other
	}
	defer f.Close()
	// A read error is ignored here. It is reported later, when the whole file is read.
	head, _ := io.ReadAll(io.LimitReader(f, modelimport.HeadBytes))
	return modelimport.KindOf(head)
}

// warnTo returns a function that prints warnings about importing the file at path.
func warnTo(warnings io.Writer, path string) func(string) {
	return func(warning string) {
		fmt.Fprintf(warnings, "warning: %s: %s; predictions may differ from those of the "+
			"original model\n", path,
			warning)
	}
}

// collect returns a function that appends findings about the file at path to a list.
func collect(list *[]string, path string) func(string) {
	return func(finding string) { *list = append(*list, path+": "+finding) }
}

// readONNX imports a model file. Any external data must be in the file's directory.
func readONNX(path string, from model.ONNXSource) (*model.Model, error) {
	m, _, err := readAndMatch(path, from)
	return m, err
}

// readAndMatch imports the model file at path. It also compares the model's categories with the
// schema's, and returns those that appear in only one of the two.
func readAndMatch(
	path string, from model.ONNXSource,
) (*model.Model, []modelimport.UnmatchedCategories, error) {
	file, err := readAtMost(path, model.MaxONNX)
	if err != nil {
		return nil, nil, usererr.FileError("model", err)
	}
	root, err := os.OpenRoot(filepath.Dir(path))
	if err != nil {
		return nil, nil, err
	}
	defer root.Close()
	var found []modelimport.UnmatchedCategories
	from.Dir = root.FS()
	from.Unmatched = func(column string, onlyModel, onlySchema []string) {
		found = append(found, modelimport.UnmatchedCategories{Column: column,
			Model: onlyModel, Schema: onlySchema})
	}
	m, err := model.ImportONNX(file, from)
	if err != nil {
		return nil, nil, fmt.Errorf("%s: %w", path, err)
	}
	return m, found, nil
}

// readAtMost reads a file of up to limit bytes. It rejects a larger file without reading it.
func readAtMost(path string, limit int64) ([]byte, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	if info, err := f.Stat(); err == nil && info.Size() > limit {
		return nil, fmt.Errorf("%s is larger than %d MiB and cannot be imported; instead, distil a "+
			"student from the model's predictions with --teacher-outputs", path, limit>>20)
	}
	// The size check above does not work for a pipe, so also limit the number of bytes that are
	// read.
	return io.ReadAll(io.LimitReader(f, limit+1))
}
