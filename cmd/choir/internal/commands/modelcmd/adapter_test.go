package modelcmd

import (
	"os"
	"strings"
	"testing"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/internal/encoding/safetensors"
	"choir.example/internal/testutil/adapterfile"
	"choir.example/model"
)

func TestExportAdapter(t *testing.T) {
	t.Chdir(t.TempDir())
	for name, alpha := range map[string]int{"lora.safetensors": 8, "plain.safetensors": 0} {
		m, err := model.Architecture{Model: adapterfile.Write(t, alpha)}.ReadExternal(model.Head{},
			[]int{1}, 2, nil)
		if err != nil {
			t.Fatal(err)
		}
		if file, err := m.Encode(); err != nil || os.WriteFile(name, file, 0o600) != nil {
			t.Fatal(err)
		}
	}
	for _, c := range []struct {
		exportCommand
		writes, says string
	}{
		{exportCommand{To: "out-1.7b"}, "out-1.7b/adapter_model.safetensors", "out-1.7b: lora"},
		{exportCommand{To: "out-1.7b"}, "", "already exists"},
		{exportCommand{To: "out-1.7b", Force: true}, "out-1.7b/adapter_model.safetensors", ""},
		{exportCommand{To: "a.safetensors"}, "a.safetensors", ""},
		{exportCommand{To: "a", Format: "safetensors"}, "a", ""},
		{exportCommand{To: "a", Force: true}, "a", ""},
		{exportCommand{To: "a.gguf"}, "", "writes no GGUF"},
		{exportCommand{To: "a.onnx"}, "", "cannot be exported in the format onnx"},
		{exportCommand{To: "b", Format: "c"}, "", "cannot be exported in the format c"},
		{exportCommand{To: "c", Name: "plain.safetensors"}, "c", ""},
		{exportCommand{To: "c.GGUF", Name: "plain.safetensors"}, "", "writes no GGUF"},
		{exportCommand{To: "d.onnx", Format: "safetensors"}, "", "would not be an ONNX file"},
	} {
		if c.Name == "" {
			c.Name = "lora.safetensors"
		}
		var out strings.Builder
		err := c.Run(t.Context(), &cli.Terminal{Out: &out, Err: &out})
		if err != nil {
			out.WriteString(err.Error())
		}
		file, _ := os.ReadFile(c.writes)
		_, unreadable := safetensors.Read(file)
		if (err == nil) != (c.writes != "") || err == nil && unreadable != nil ||
			!strings.Contains(out.String(), c.says) {
			t.Errorf("%s to %s: %s; %v", c.Name, c.To, &out, unreadable)
		}
	}
	for name, want := range map[string]string{
		"adapter_config.json": "{\n  \"base_model_name_or_path\": \"tiny\",\n  \"lora_alpha\": 8,\n" +
			"  \"r\": 1\n}\n",
		"base.sha256": strings.Repeat("ab", 32) + "  model.safetensors\n",
	} {
		if got, err := os.ReadFile("out-1.7b/" + name); string(got) != want {
			t.Errorf("%s: %q, %v", name, got, err)
		}
	}

	var out strings.Builder
	describe := describeCommand{}
	describe.Spec = "lora.safetensors"
	err := describe.Run(&cli.Terminal{Out: &out, Err: &out})
	if err != nil || !strings.Contains(out.String(), `adapter: base "tiny", r 1, lora_alpha 8`) {
		t.Errorf("describe: %s; %v", &out, err)
	}
}
