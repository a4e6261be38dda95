package internal_test

import (
	"io"
	"os"
	"path/filepath"
	"testing"

	"choir.example/cmd/choir/internal/modelfile"
	"choir.example/model"
)

// A network without a schema can be read and exported in every variant that its weights allow.
func TestVariantsOfNetworks(t *testing.T) {
	network, err := model.MLP(9, 30).Compile()
	if err != nil {
		t.Fatal(err)
	}
	m := &model.Model{Network: network, Params: network.Initial(1)}
	path := filepath.Join(t.TempDir(), "m"+modelfile.Suffix)
	written := func(m *model.Model) *model.Model {
		t.Helper()
		body, err := m.Encode()
		if err == nil {
			err = os.WriteFile(path, body, 0o600)
		}
		if err == nil {
			m, err = modelfile.Read(path, io.Discard)
		}
		if err != nil {
			t.Fatal(err)
		}
		return m
	}
	m = written(m)
	for _, variant := range []string{"", "float32", "int8", "pruned-int8"} {
		as, err := modelfile.AsVariant(m, variant, 50)
		if err != nil {
			t.Fatal(err)
		}
		if got := written(as).Variant; got != variant && variant != "" {
			t.Errorf("%s was written as %s", variant, got)
		}
	}
	if _, err := modelfile.AsVariant(m, "pruned-int8", 0); err == nil {
		t.Error("nothing was pruned")
	}
}
