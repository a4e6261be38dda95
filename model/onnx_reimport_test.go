package model

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"testing"

	"choir.example/internal/data/schemas"
	"choir.example/internal/encoding/raw"
	"choir.example/internal/testutil/tier"
	"choir.example/model/internal/flat"
)

func readExport(file []byte) (*Model, error) { return ImportONNX(file, ONNXSource{}) }

func exportOf(t testing.TB, m *Model) []byte {
	file, err := m.ONNX()
	if err != nil {
		t.Fatal(err)
	}
	return file
}

// inInt8 returns a model's int8 variant, and a float32 model with the same rounded weights.
func inInt8(t *testing.T, m *Model) (rounded, same *Model) {
	q, f := *m, *m
	tensors, err := Quantise(m.Network, m.Params)
	if err != nil {
		t.Fatal(err)
	}
	q.Variant, q.Params, q.Quantised, f.Params = VariantInt8, nil, tensors, slices.Clone(m.Params)
	for i, tensor := range m.Network.Tensors() {
		flat.Dequantise(tensors[i], tensor, f.Params)
	}
	return &q, &f
}

// checkComesBack checks that reimporting an exported file gives a model that encodes to exactly the
// same bytes as want. A recommender that combines counts with a network does not use its popularity
// values, so the export omits them and the check ignores them.
func checkComesBack(t *testing.T, name string, file []byte, want *Model) {
	t.Helper()
	if want.Network.Pairs() > 0 && want.Network.Trained() != nil {
		clear(want.Params[len(want.Params)-want.Network.Outputs():])
	}
	if got, err := readExport(file); err != nil {
		t.Errorf("%s: %v", name, err)
	} else if !bytes.Equal(encode(t, got), encode(t, want)) {
		t.Errorf("%s came back as another model", name)
	}
}

func TestExportsOfAllLayersComeBack(t *testing.T) {
	tier.Long.Require(t)
	rng := rand.New(rand.NewPCG(1, 0))
	for _, c := range onnxCases(t) {
		if n := compile(t, c.spec); n.Size() < 100_000 {
			m := &Model{Variant: VariantFloat32, Network: n, Params: random(rng, n.Size(), 1)}
			checkComesBack(t, c.name, exportOf(t, m), m)
			rounded, same := inInt8(t, m)
			checkComesBack(t, c.name+", int8", exportOf(t, rounded), same)
		}
	}
}

func TestExportsOfTreesComeBack(t *testing.T) {
	for _, kind := range []schemas.Kind{schemas.Boolean, schemas.Category, schemas.Numeric} {
		m, _ := treesOf(t, kind, Head{}, 5)
		checkComesBack(t, string(kind), exportOf(t, m), m)
	}
}

func fileOfVersion2(t testing.TB, name string) []byte {
	file, err := os.ReadFile("testdata/exports2/" + name)
	if err != nil {
		t.Fatal(err)
	}
	return file
}

func modelOfVersion2(t testing.TB, name string) *Model {
	m, err := Decode(fileOfVersion2(t, name+".safetensors"))
	if err != nil {
		t.Fatal(err)
	}
	return m
}

func TestExportsWithSchemasComeBack(t *testing.T) {
	for _, name := range []string{"table", "text", "shop", "image"} {
		m := modelOfVersion2(t, name)
		rounded, same := inInt8(t, m)
		checkComesBack(t, name, exportOf(t, m), m)
		checkComesBack(t, name+", int8", exportOf(t, rounded), same)
		if name != "image" { // version 2 exported image models without metadata
			checkComesBack(t, name+" of version 2", fileOfVersion2(t, name+".onnx"), m)
			checkComesBack(t, name+" of version 2, int8", fileOfVersion2(t, name+"-int8.onnx"), same)
		}
	}
}

func TestEditedExports(t *testing.T) {
	m := modelOfVersion2(t, "table")
	file := exportOf(t, m)
	edited := func(old, with []byte) []byte {
		if !bytes.Contains(file, old) {
			t.Fatalf("the file lacks %q", old)
		}
		return bytes.ReplaceAll(file, old, with)
	}
	number := func(v float32) []byte { return raw.Bytes([]float32{v}) }
	for want, file := range map[string][]byte{
		"operator layers.0/relu differs":  edited([]byte("Relu"), []byte("Tanh")),
		"features/onehot differs":         edited([]byte("J\x01x"), []byte("J\x01z")),
		"constant features/scalar":        edited(number(50), number(51)),
		"tensor layers.0.bias is missing": edited([]byte("layers.0.bias"), []byte("layers.9.bias")),
		"layers.0.weight is NaN":          edited(number(m.Params[0]), []byte{0, 0, 0xc0, 0x7f}),
	} {
		want = strings.ReplaceAll(want, "layers.0", m.Network.Layers()[0].Name)
		if _, err := readExport(file); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%v, want %q", err, want)
		}
	}
	_, err := ImportONNX(file, ONNXSource{Schema: modelOfVersion2(t, "text").Schema})
	if !strings.Contains(fmt.Sprint(err), "a different schema") {
		t.Errorf("with another schema: %v", err)
	}
	file = edited(number(m.Params[1]), number(7))
	m.Params[1] = 7
	checkComesBack(t, "a changed weight", file, m)
}

func FuzzExports(f *testing.F) {
	for _, name := range []string{"table", "text-int8", "shop", "shop-int8"} {
		f.Add(fileOfVersion2(f, name+".onnx"))
	}
	f.Fuzz(func(t *testing.T, file []byte) {
		if m, err := readExport(file); err == nil && m.Schema != nil {
			encode(t, m)
		}
	})
}

// Version 2 exported image models without metadata, so importing them requires their schema.
func TestImagesOfVersion2ComeBack(t *testing.T) {
	m := modelOfVersion2(t, "image")
	_, dequantised := inInt8(t, m)
	rows := []schemas.Row{{1, 20, 30, 40, 250, 60, 70, 80, 9, 1}, {9, 0, 200, 4, 5, 160, 7,
		255, 90, 2}}
	for name, want := range map[string]*Model{"image.onnx": m, "image-int8.onnx": dequantised} {
		got, err := ImportONNX(fileOfVersion2(t, name), ONNXSource{Schema: m.Schema, Rows: rows})
		if err != nil {
			t.Fatal(name, err)
		}
		if a, b := predictionsOf(got, rows), predictionsOf(want, rows); !slices.EqualFunc(a, b,
			func(a, b float32) bool { return a-b < 1e-6 && b-a < 1e-6 }) {
			t.Errorf("%s: %v, want %v", name, a, b)
		}
	}
}

func TestATrainersExportComesBack(t *testing.T) {
	m := savedResidual(t, Architecture{})
	row := make(schemas.Row, len(m.Schema.Columns))
	statistics, err := schemas.NewStatistics(m.Schema, schemas.Collect(m.Schema, []schemas.Row{row}))
	if err != nil {
		t.Fatal(err)
	}
	m.Name, m.Variant, m.Statistics = "residual", VariantFloat32, statistics
	native, err := m.Native()
	if err != nil {
		t.Fatal(err)
	}
	checkComesBack(t, m.Name, exportOf(t, m), native)
}
