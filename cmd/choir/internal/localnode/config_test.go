package localnode

import (
	"os"
	"path/filepath"
	"slices"
	"testing"

	"choir.example/internal/present/names"
)

func TestConfigAcceptsNames(t *testing.T) {
	path := filepath.Join(t.TempDir(), "node.yaml")
	text := "{name: 北京店, dir: node, models: [订单, plain], " +
		"trainer: {command: [x], models: {订单: {command: [x]}}}}"
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	f, err := ReadConfig(path)
	if err != nil {
		t.Fatal(err)
	}
	model := names.ID("订单")
	if f.Name != names.ID("北京店") || !slices.Equal(f.Models, []string{model, "plain"}) ||
		len(f.Trainer.Models) != 1 || f.Trainer.Models[model].Command == nil {
		t.Errorf("got name %s, models %v and trainers %v", f.Name, f.Models, f.Trainer.Models)
	}
}
