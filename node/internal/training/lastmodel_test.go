package training

import (
	"bytes"
	"math"
	"slices"
	"testing"

	"choir.example/internal/encoding/raw"
	"choir.example/model"
)

// treesFile returns a model file whose tensors start with up to n non-zero values.
func treesFile(t *testing.T, n int) []byte {
	return fileOf(t, n, model.Spec{Input: []int{2}, Loss: "squared", Layers: []model.LayerSpec{{
		Name: "trees", Kind: "trees", Units: 1, Trees: 9, Depth: 2, Bins: 4, Rate: .1,
		Rows: []int{9, 9}, Columns: []int{1}}}})
}

// networkFile is like treesFile for a model that does not grow.
func networkFile(t *testing.T, n int) []byte { return fileOf(t, n, model.MLP(2, 3)) }

func fileOf(t *testing.T, n int, spec model.Spec) []byte {
	network, err := spec.Compile()
	if err != nil {
		t.Fatal(err)
	}
	params := make([]float32, network.Size())
	for _, tensor := range network.Tensors() {
		for i := range min(n, tensor.Len()) {
			params[tensor.Offset+i] = float32(n + i)
		}
	}
	file, err := model.EncodeNetwork(network, params)
	if err != nil {
		t.Fatal(err)
	}
	return file
}

func lastModelOf(t *testing.T, file []byte) *lastModel {
	m, err := model.DecodeAny(file)
	if err != nil {
		t.Fatal(err)
	}
	var last lastModel
	last.keep("job", file, m)
	return &last
}

func TestReloadedModelsMatchDecodedOnes(t *testing.T) {
	last := lastModelOf(t, treesFile(t, 9))
	for _, n := range []int{3, 4, 100, 7, 0, 5} {
		file := treesFile(t, n)
		got := last.reload("job", file)
		if got == nil || !slices.Equal(got.Params, lastModelOf(t, file).model.Params) {
			t.Fatalf("%d values: got %v", n, got)
		}
	}
	if last.reload("other", treesFile(t, 5)) != nil || last.model.Params != nil {
		t.Error("another job reuses or retains the model")
	}
}

func TestReloadedNetworksShareOnlyTheirDescription(t *testing.T) {
	last := lastModelOf(t, networkFile(t, 9))
	files := [][]byte{networkFile(t, 3), networkFile(t, 4)}
	first := last.reload("job", files[0])
	second := last.reload("job", files[1])
	if first == nil || second == nil || first.Network != second.Network {
		t.Fatalf("got the models %v and %v, want two with one network", first, second)
	}
	for i, m := range []*model.Model{first, second} {
		if file, err := m.Encode(); err != nil || !bytes.Equal(file, files[i]) {
			t.Errorf("model %d differs from its file: %v", i, err)
		}
	}
	if last.model.Params != nil {
		t.Error("the parameters are retained between tasks")
	}
}

func TestReloadRejectsWhatDecodingRejects(t *testing.T) {
	checkDamagedReloads(t, treesFile(t, 6))
	checkDamagedReloads(t, networkFile(t, 6))
}

func checkDamagedReloads(t *testing.T, file []byte) {
	for at := range file {
		for _, damage := range [][]byte{{file[at] ^ 1}, {0, 0, 0, 0},
			raw.Bytes([]float32{float32(math.NaN())})} {
			damaged := slices.Clone(file)
			copy(damaged[at:], damage)
			got := lastModelOf(t, file).reload("job", damaged)
			if got == nil {
				continue
			}
			if _, err := model.DecodeAny(damaged); err != nil {
				t.Fatalf("%x at byte %d is accepted despite: %v", damage, at, err)
			}
			if again, err := got.Encode(); err != nil || !bytes.Equal(again, damaged) {
				t.Fatalf("%x at byte %d gives another model: %v", damage, at, err)
			}
		}
	}
}
