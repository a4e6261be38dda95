package model

import (
	"bytes"
	"math"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"choir.example/internal/encoding/raw"
	"choir.example/internal/encoding/safetensors"
	"choir.example/internal/testutil/python"
	"choir.example/internal/testutil/tier"
	"choir.example/model/internal/external"
	"choir.example/model/internal/onnx"
)

// startFile writes an initial model file with a bf16 weight, a head and a counter, and returns its
// path.
func startFile(t testing.TB) string {
	parts, err := safetensors.Parts(nil, []safetensors.Tensor{{Name: "w", DType: "BF16", Shape: []int{2}, Body: []byte{0x80, 0x3f, 0, 0xc0}},
		{Name: "head/bias", DType: "F32", Shape: []int{1}, Body: raw.Bytes([]float32{5})}, {Name: "n", DType: "I64", Shape: []int{}, Body: make([]byte, 8)}})
	path := filepath.Join(t.TempDir(), "start")
	if err != nil || os.WriteFile(path, bytes.Join(parts, nil), 0o600) != nil {
		t.Fatal(err)
	}
	return path
}

// An external model has exactly one encoding, and exports its tensors in their original data types.
func FuzzExternalFile(f *testing.F) {
	m, err := Architecture{Model: startFile(f), Personal: []string{"head*"}}.ReadExternal(Head{},
		[]int{2}, 1, nil)
	if err != nil {
		f.Fatal(err)
	}
	file, _ := m.Encode()
	if m, err = DecodeAny(file); err != nil || !slices.Equal(m.Params, []float32{1, -2}) {
		f.Fatalf("%+v, %v", m, err)
	}
	exported, _ := m.Export()
	if out, err := safetensors.Read(exported); err != nil || len(out.Tensors) != 3 ||
		out.Tensors[2].DType != "BF16" ||
		!bytes.Equal(out.Tensors[2].Body, []byte{0x80, 0x3f, 0, 0xc0}) {
		f.Fatalf("exported %v, %v", out, err)
	}
	f.Add(file)
	f.Fuzz(func(t *testing.T, b []byte) {
		if m, err := DecodeAny(b); err == nil {
			if again, err := m.Encode(); err != nil || !bytes.Equal(again, b) {
				t.Errorf("encoded again as %q, %v", again, err)
			}
		}
	})
}

func TestBadExternalModels(t *testing.T) {
	start := startFile(t)
	for want, a := range map[string]Architecture{
		"requires architecture.model": {},
		"not a safetensors file":      {Model: "external.go"},
		`"haed*", which matches no`:   {Model: start, Personal: []string{"haed*"}},
		"and frozen both match tensor w": {Model: start, Personal: []string{"w"},
			Frozen: []string{"w"}},
		"has no floating-point tensor left": {Model: start, Frozen: []string{"*"}},
	} {
		if _, err := a.ReadExternal(Head{}, []int{2}, 1, nil); err == nil ||
			!strings.Contains(err.Error(), want) {
			t.Errorf("%v, want %q", err, want)
		}
	}
}

// PyTorch's own ONNX graph, filled with a release's tensors, gives the same outputs in onnxruntime
// as choir's layers.
func TestONNXOfTrainer(t *testing.T) {
	tier.Python.Require(t)
	_, start := python.Trainer(t, t.TempDir(), "torch,onnx", `
import choir, torch
from torch.nn import *
choir.serve(Sequential(Conv2d(3, 4, 3, padding=1), ReLU(), MaxPool2d(2), Conv2d(4, 5, 2), Flatten(),
    Tanh(), Dropout(), Linear(30, 7), Sigmoid(), Linear(7, 2)), example=torch.zeros(1, 3, 6, 8))`)
	m, err := Architecture{Model: start}.ReadExternal(Head{}, []int{6, 8, 3}, 2, nil)
	if err != nil {
		t.Fatal(err)
	}
	rng := rand.New(rand.NewPCG(1, 2))
	m.Params = random(rng, len(m.Params), .3)
	native, err := m.Native()
	if err != nil {
		t.Fatal(err)
	}
	x, want := random(rng, 2*6*8*3, 1), make([]float32, 4)
	native.Predictor().Predict(x, want)
	file, err := m.ONNX()
	feed := floatFeed(onnx.Permuted(x, []int{2, 6, 8, 3}, []int{0, 3, 1, 2}), 2, 3, 6, 8)
	ran := runONNX(t, []onnxRun{newRun(t, file, err, map[string]onnxFeed{"input": feed})})[0]
	if got := ran.Outputs["output"].Data; len(got) != 4 || distance(got, want) > onnxFloatTolerance {
		t.Errorf("%s %v, want %v", ran.Error, got, want)
	}
}

// With three channels, 3×3 filters have the same shape in PyTorch's axis order and in choir's, so
// the shape alone does not reveal the order.
func TestPushedConvolutionsAnswerLikePyTorch(t *testing.T) {
	tier.CostlyPython.Require(t)
	_, start := python.Trainer(t, t.TempDir(), "torch", `
import choir, sys, torch
from torch.nn import *
torch.manual_seed(0)
for k in 3, 5:
    net = Sequential(Conv2d(3, 4, k, padding=k // 2), ReLU(), Flatten(), Linear(192, 2))
    x = torch.randn(1, 6, 8, 3)
    about, run = choir._Torch(net).describe(None), {"x": x, "y": net(x.permute(0, 3, 1, 2))}
    open(f"{sys.argv[2]}{k}", "wb").write(choir._encode(net.state_dict(), about))
    open(f"{sys.argv[2]}{k}.run", "wb").write(choir._encode(run))`)
	for _, path := range []string{start + "3", start + "5"} {
		m, err := Architecture{Model: path}.ReadExternal(Head{}, []int{6, 8, 3}, 2, nil)
		run, again := Architecture{Model: path + ".run"}.ReadExternal(Head{}, []int{1}, 2, nil)
		if err != nil || again != nil {
			t.Fatal(err, again)
		}
		if m, err = m.Native(); err != nil {
			t.Fatal(err)
		}
		theirs, _ := os.ReadFile(path)
		ours, _ := m.Encode()
		for _, file := range [][]byte{theirs, ours} {
			if m.Params, err = m.Network.ReadTensors(file); err != nil {
				t.Fatal(err)
			}
			got, want := make([]float32, 2), run.Params[144:]
			m.Predictor().Predict(run.Params[:144], got)
			if distance(
				[]float64{float64(got[0]), float64(got[1])}, want) > 1e-4 {
				t.Errorf("%s: %v, want %v", path, got, want)
			}
		}
	}
}

func TestAMaskPointsToFrozen(t *testing.T) {
	mask := safetensors.Tensor{Name: "mask", DType: "F32", Shape: []int{1}, Body: raw.Bytes([]float32{float32(math.Inf(-1))})}
	parts, _ := safetensors.Parts(nil, []safetensors.Tensor{mask})
	_, _, err := external.Import(bytes.Join(parts, nil), nil, nil)
	if err == nil || !strings.Contains(err.Error(), "architecture.frozen") {
		t.Error(err)
	}
}

func TestOwnModelHasNoExternalFile(t *testing.T) {
	if _, err := small(t, "float32").ExternalFile(); err == nil {
		t.Error("no error")
	}
}

func TestUntrainedTensorsMustExist(t *testing.T) {
	w := safetensors.Tensor{Name: "w", DType: "F32", Shape: []int{1}, Body: make([]byte, 4)}
	for list, want := range map[string]string{
		`["v"]`: "the file has no such tensor",
		`w`:     "expected a JSON list", `["w"]`: "has no floating-point " +
			"tensor left",
	} {
		parts, _ := safetensors.Parts(map[string]string{"choir.frozen": list}, []safetensors.Tensor{w})
		_, _, err := external.Import(bytes.Join(parts, nil), nil, nil)
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, want %q", list, err, want)
		}
	}
}
