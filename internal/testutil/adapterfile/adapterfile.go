// Package adapterfile writes the initial model file of a tiny peft adapter, for tests.
package adapterfile

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"choir.example/internal/encoding/safetensors"
)

// Write writes a file with the tensors lora.a and lora.b, and returns its path. The tensor base.w,
// which is tied to head.w, is frozen and absent. If alpha is 0, the file describes no adapter.
func Write(t testing.TB, alpha int) string {
	t.Helper()
	sum := strings.Repeat("ab", 32)
	metadata := map[string]string{"choir.external": `{"frozen":{"base.w":"` + sum + `"}}`,
		"head.w": "base.w"}
	if alpha > 0 {
		metadata["choir.adapter"] = fmt.Sprintf(`{"files": {"model.safetensors": %q}, "config": `+
			`{"r": 1, "lora_alpha": %d, "base_model_name_or_path": "tiny"}}`, sum, alpha)
	}
	parts, err := safetensors.Parts(metadata, []safetensors.Tensor{
		{Name: "lora.a", DType: "F32", Shape: []int{1}, Body: make([]byte, 4)},
		{Name: "lora.b", DType: "F32", Shape: []int{1}, Body: make([]byte, 4)}})
	path := filepath.Join(t.TempDir(), "start.safetensors")
	if err == nil {
		err = os.WriteFile(path, bytes.Join(parts, nil), 0o600)
	}
	if err != nil {
		t.Fatal(err)
	}
	return path
}
