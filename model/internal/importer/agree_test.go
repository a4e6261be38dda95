package importer

import (
	"encoding/json"
	"errors"
	"math"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"choir.example/internal/encoding/raw"
	"choir.example/internal/testutil/python"
	"choir.example/internal/testutil/tier"
	"choir.example/model/internal/nn"
	"choir.example/model/internal/onnxfile"
)

// predictions is the content of the JSON file that accompanies a graph.
type predictions struct {
	Input   Input
	Rows    []byte    // float32, little-endian
	Outputs []float64 // computed by onnxruntime
}

func readGraph(t testing.TB, path string) (*onnxfile.Graph, predictions) {
	t.Helper()
	var want predictions
	text, err := os.ReadFile(strings.TrimSuffix(path, ".onnx") + ".json")
	if err == nil {
		err = json.Unmarshal(text, &want)
	}
	if err != nil {
		t.Fatal(err)
	}
	file, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	g, err := onnxfile.Read(file, os.DirFS(filepath.Dir(path)))
	if err != nil {
		t.Fatal(err)
	}
	return g, want
}

// predict returns the outputs that the original graph would give. It runs the network and then
// applies the final activation that Import removed.
func predict(t testing.TB, r Result, rows []float32) (outputs []float64) {
	t.Helper()
	r.Spec.Loss = "squared"
	network, err := r.Spec.Compile()
	if err != nil {
		t.Fatal(err)
	}
	predictor, out := nn.NewPredictor(network, r.Params), make([]float32, network.Outputs())
	predictor.Pack()
	for ; len(rows) > 0; rows = rows[network.Inputs():] {
		predictor.Predict(rows[:network.Inputs()], out)
		sum := 0.
		for _, x := range out {
			sum += math.Exp(float64(x))
		}
		for _, logit := range out {
			x := float64(logit)
			outputs = append(outputs, map[string]float64{"": x, "sigmoid": 1 / (1 + math.Exp(-x)),
				"softmax": math.Exp(x) / sum, "logsoftmax": x - math.Log(sum)}[r.Removed])
		}
	}
	return outputs
}

// distance returns the largest difference between got and want, relative to the largest value in
// want.
func distance(got, want []float64) float64 {
	if len(got) != len(want) {
		return math.Inf(1)
	}
	worst, largest := 0., 0.
	for i := range want {
		worst, largest = max(worst, math.Abs(got[i]-want[i])), max(largest, math.Abs(want[i]))
	}
	return worst / max(largest, math.SmallestNonzeroFloat32)
}

// agree imports each graph in a directory and compares its predictions with onnxruntime's.
func agree(t *testing.T, dir string, names ...string) {
	for _, name := range names {
		t.Run(name, func(t *testing.T) {
			g, want := readGraph(t, filepath.Join(dir, name+".onnx"))
			r, err := Import(g, want.Input)
			if err != nil {
				t.Fatal(err)
			}
			got := predict(t, r, raw.Floats(want.Rows))
			d, half := distance(got, want.Outputs), len(got)/2
			spread := distance(want.Outputs[:half], want.Outputs[half:])
			t.Logf("error %.1e; rows differ by %.1e; %d layers, %d parameters", d, spread,
				len(r.Spec.Layers), len(r.Params))
			if !(d <= 1e-4) {
				t.Errorf("relative error %.1e, want at most 1e-4", d)
			}
			if !(spread > 1e-3) {
				t.Error("the answers hardly depend on the rows, so they prove nothing")
			}
		})
	}
}

// exports returns the names of four exports of each network: from both PyTorch exporters, each with
// a dynamic and a fixed batch size.
func exports(networks ...string) (names []string) {
	for _, network := range networks {
		for _, way := range []string{"legacy", "legacy-fixed", "dynamo", "dynamo-fixed"} {
			names = append(names, network+"-"+way)
		}
	}
	return names
}

func TestPyTorchExportsAgreeWithOnnxruntime(t *testing.T) {
	agree(t, "testdata/networks",
		exports("perceptron", "cnn", "blocks", "recommender", "lstm", "gru")...)
	// networks.py exported the graphs above with onnxscript 0.5.6, which unrolls recurrent layers,
	// and the graphs below with 0.7.2.
	agree(t, "testdata/newer", "recommender-dynamo", "lstm-dynamo", "gru-dynamo-fixed")
}

func TestOperatorsAgreeWithOnnxruntime(t *testing.T) {
	agree(t, "testdata/operators", "channels_last", "other_floats", "old_opset", "arithmetic",
		"one_probability", "sequence", "functions", "comparisons", "reductions")
}

var shops = []string{"wide_deep", "deep_fm", "dlrm", "factorisation", "towers",
	"history", "experts"}

func TestShopModelsAgreeWithPyTorch(t *testing.T) {
	for _, name := range shops {
		agree(t, "testdata/shops", name+"-legacy", name+"-dynamo")
	}
}

func TestFullSizeShops(t *testing.T) {
	tier.Graphs.Require(t)
	agree(t, fullSize(t, "shops.py"), exports(shops...)...)
}

// fullSize returns a directory with the full-size models that a script in testdata generates. It
// runs the script, unless CHOIR_TEST_MODELS names a directory that already has the models.
func fullSize(t testing.TB, script string) string {
	if dir := tier.Setting("MODELS"); dir != "" {
		return dir
	}
	dir := t.TempDir()
	out, err := exec.CommandContext(t.Context(), python.With(t, "torchvision,onnxscript,onnxruntime"),
		filepath.Join("testdata", script), "--full", dir).CombinedOutput()
	if err != nil {
		t.Fatalf("%s: %v\n%s", script, err, out)
	}
	return dir
}

func TestFullSizeNetworks(t *testing.T) {
	tier.Graphs.Require(t)
	agree(t, fullSize(t, "networks.py"), exports("perceptron", "cnn", "recommender", "resnet18",
		"mobilenet_v2", "mobilenet_v3_small", "mobilenet_v3_large", "shufflenet_v2")...)
}

// The graphs are random chains of operators that mix rows, transpose images and broadcast. Each
// graph must either be rejected or give the same predictions as onnxruntime.
func TestFullSizeRandomGraphsAreNeverMisread(t *testing.T) {
	tier.Graphs.Require(t)
	paths, _ := filepath.Glob(filepath.Join(fullSize(t, "operators.py"), "random", "*.onnx"))
	imported := 0
	for _, path := range paths {
		g, want := readGraph(t, path)
		r, err := Import(g, want.Input)
		if errors.Is(err, errMismatch) {
			t.Errorf("%s: %v", path, err)
		}
		if err != nil {
			continue
		}
		imported++
		if d := distance(predict(t, r, raw.Floats(want.Rows)), want.Outputs); !(d <= 1e-4) {
			t.Errorf("%s: relative error %.1e", path, d)
		}
	}
	t.Logf("%d of %d graphs imported", imported, len(paths))
	if imported <= len(paths)/4 {
		t.Error("too few to prove anything")
	}
}

// BenchmarkOneImage predicts one image at a time, as a node does.
func BenchmarkOneImage(b *testing.B) {
	dir := fullSize(b, "networks.py")
	for _, name := range []string{"mobilenet_v2", "mobilenet_v3_small", "resnet18"} {
		b.Run(name, func(b *testing.B) {
			g, want := readGraph(b, filepath.Join(dir, name+"-legacy.onnx"))
			r, err := Import(g, want.Input)
			if err != nil {
				b.Fatal(err)
			}
			r.Spec.Loss = "squared"
			network, err := r.Spec.Compile()
			if err != nil {
				b.Fatal(err)
			}
			p, x := nn.NewPredictor(network, r.Params), raw.Floats(want.Rows)
			out := make([]float32, network.Outputs())
			p.Pack()
			p.Predict(x, out)
			b.ReportAllocs()
			for b.Loop() {
				p.Predict(x, out)
			}
		})
	}
}
