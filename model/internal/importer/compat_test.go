package importer

import (
	"os"
	"path/filepath"
	"slices"
	"testing"

	"choir.example/model/internal/onnxfile"
)

// graphWith reads an ONNX file with extra fields appended, which protobuf merges into the model.
func graphWith(t *testing.T, path, fields string) *onnxfile.Graph {
	t.Helper()
	file, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	g, err := onnxfile.Read(append(file, fields...), os.DirFS(filepath.Dir(path)))
	if err != nil {
		t.Fatal(path, err)
	}
	return g
}

func TestFilesOfTestedExportersGetNoWarning(t *testing.T) {
	networks, _ := filepath.Glob("testdata/*/*.onnx")
	others, _ := filepath.Glob("../classic/testdata/*.onnx")
	if len(networks) == 0 || len(others) == 0 {
		t.Fatal("there are no files")
	}
	for _, path := range append(networks, others...) {
		if got := CompatibilityWarnings(graphWith(t, path, "")); got != nil {
			t.Errorf("%s: %q", path, got)
		}
	}
}

func TestUnknownPartsAndUntestedVersionsGetAWarning(t *testing.T) {
	const trees, network = "../classic/testdata/forest-two.onnx", "testdata/networks/cnn-legacy.onnx"
	for _, c := range []struct{ path, fields, want string }{
		{network, "\x08\x0f", `ONNX IR version "15" is untested (tested: up to 14)`},
		{trees, "\x42\x02\x10\x1a", `ONNX opset "26" is untested (tested: up to 25)`},
		{trees, "\x42\x0e\x0a\x0aai.onnx.ml\x10\x06",
			`ai.onnx.ml opset "6" is untested (tested: up to 5)`},
		{network, "\x78\x01", `unknown fields are ignored: "ModelProto.15"`},
		{trees, "\x3a\x02\x18\x01", `unknown fields are ignored: "GraphProto.3"`},
	} {
		if got := CompatibilityWarnings(graphWith(t, c.path, c.fields)); !slices.Equal(got, []string{c.want}) {
			t.Errorf("got %q, want %s", got, c.want)
		}
	}
	g := graphWith(t, trees, "")
	g.Nodes[0].Attributes["tree_weights"] = onnxfile.Attribute{Kind: onnxfile.KindFloats}
	want := `unknown attributes are ignored: "TreeEnsembleClassifier.tree_weights"`
	if got := CompatibilityWarnings(g); !slices.Equal(got, []string{want}) {
		t.Errorf("got %q, want %s", got, want)
	}
}
