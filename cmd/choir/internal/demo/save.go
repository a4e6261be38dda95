package demo

import (
	"fmt"
	"os"
	"path/filepath"
	"strconv"
)

// saveModel writes a file into the demo's models directory, for programs that predict without a
// node.
func (d *demo) saveModel(name string, body []byte) error {
	dir := filepath.Join(d.cfg.Dir, "models")
	err := os.MkdirAll(dir, 0o700)
	if err == nil {
		err = os.WriteFile(filepath.Join(dir, name), body, 0o600)
	}
	if err != nil {
		return fmt.Errorf("save %s: %w", name, err)
	}
	return nil
}

// saveItemNames writes the names of a recommender's items, one per line. Line N names item N.
func (d *demo) saveItemNames() error {
	if len(d.result.names) == 0 {
		return nil
	}
	var lines []byte
	for i := range len(d.result.names) {
		lines = fmt.Appendln(lines, d.result.names[strconv.Itoa(i+1)])
	}
	return d.saveModel(d.spec.Model+"-items.txt", lines)
}
