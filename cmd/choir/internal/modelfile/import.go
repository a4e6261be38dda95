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

// IsONNX reports whether an argument names an ONNX file.
func IsONNX(name string) bool { return strings.EqualFold(filepath.Ext(name), ".onnx") }

// IsImported reports whether an argument names an ONNX file, or one of XGBoost or LightGBM.
func IsImported(name string) bool { return IsONNX(name) || boosterKind(name) != modelimport.Other }

func boosterKind(name string) modelimport.Kind {
	info, err := os.Stat(name)
	if err != nil || !info.Mode().IsRegular() { // a look would use up a pipe
		return modelimport.Other
	}
	f, err := os.Open(name)
	if err != nil {
		return modelimport.Other
	}
	defer f.Close()
	head, _ := io.ReadAll(io.LimitReader(f, modelimport.HeadBytes)) // an error recurs later
	return modelimport.KindOf(head)
}

// warnTo returns a function that prints the warnings of a file's import.
func warnTo(warnings io.Writer, path string) func(string) {
	return func(warning string) {
		fmt.Fprintf(warnings, "warning: %s: %s; predictions may differ from the original's\n", path,
			warning)
	}
}

// readONNX imports a file. Its external data must lie in its folder.
func readONNX(path string, from model.ONNXSource) (*model.Model, error) {
	m, _, err := readAndMatch(path, from)
	return m, err
}

// readAndMatch is readONNX, and also returns the categories that have no partner.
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

// readAtMost reads a file of up to limit bytes. It refuses a larger one without reading it.
func readAtMost(path string, limit int64) ([]byte, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	if info, err := f.Stat(); err == nil && info.Size() > limit {
		return nil, fmt.Errorf("%s has more than %d MiB; distil a student from its answers with "+
			"--teacher-outputs", path, limit>>20)
	}
	return io.ReadAll(io.LimitReader(f, limit+1)) // a pipe has no size
}
