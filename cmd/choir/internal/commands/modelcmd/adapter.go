package modelcmd

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/internal/encoding/peft"
	"choir.example/model"
)

// adapterOf returns the description of a model's adapter, or nil if it has none.
func adapterOf(m *model.Model) *peft.Adapter {
	if m.External == nil {
		return nil
	}
	a, _ := peft.Parse(m.External.Adapter) // decoding the model has validated the description
	return a
}

// namesModelFile reports whether path is an existing file, or has the extension of a file of
// weights. Any other name may be a folder's, such as smollm-1.7b.
func namesModelFile(path string) bool {
	if info, err := os.Stat(path); err == nil {
		return !info.IsDir()
	}
	return slices.Contains([]string{".safetensors", ".bin", ".pt", ".pth"},
		strings.ToLower(filepath.Ext(path)))
}

// writeAdapter writes a folder that peft loads, and returns the total size of its files. It leaves
// the folder's other files alone.
func writeAdapter(dir string, m *model.Model, a *peft.Adapter, force bool) (size int, _ error) {
	tensors, err := m.Export()
	if err != nil {
		return 0, err
	}
	files := []struct {
		name string
		body []byte
	}{{"adapter_model.safetensors", tensors}, {"adapter_config.json", a.ConfigFile()},
		{"base.sha256", a.Checksums()}}
	for _, f := range files {
		if err := cli.CheckOverwrite(filepath.Join(dir, f.name), force); err != nil {
			return 0, err
		}
	}
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return 0, err
	}
	for _, f := range files {
		path := filepath.Join(dir, f.name)
		if len(f.body) > 0 {
			err = cli.WriteNew(path, f.body, force)
		} else if err = os.Remove(path); errors.Is(err, fs.ErrNotExist) {
			err = nil // no earlier export has left the digests of another base
		}
		if err != nil {
			return 0, err
		}
		size += len(f.body)
	}
	return size, nil
}
