package localnode

import (
	"path/filepath"

	"choir.example/internal/present/advice"
)

// Reader returns the context in which the commands of advice reach the node that the flags select.
func (f Flag) Reader() advice.Context {
	if f.Config != "" && f.Node == "" {
		return advice.Context{Config: absolute(f.Config)}
	}
	return advice.Context{Dir: absolute(f.Context), Node: f.Node}
}

// absolute returns a path that works in any directory, or "" for "".
func absolute(path string) string {
	if full, err := filepath.Abs(path); err == nil && path != "" {
		return full
	}
	return path
}
