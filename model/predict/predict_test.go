package predict_test

import (
	"bytes"
	"encoding/json"
	"errors"
	"math"
	"os"
	"os/exec"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"

	"choir.example/internal/data/samples"
	"choir.example/internal/data/schemas"
	"choir.example/model"
	"choir.example/model/predict"
)

// The tests in node/internal/inference check that these predictions equal a node's.

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// visits returns a logistic regression whose logit is (pages-10)/2.
func visits() *model.Model {
	s := must(schemas.ParseSchema([]byte(`{"name":"visits","unit":"visit","label":"bought","columns":[
		{"name":"pages","kind":"numeric","max":32},
		{"name":"city","kind":"category","categories":["Ulm","Kiel"]},
		{"name":"bought","kind":"boolean"}]}`)))
	sums := schemas.Collect(s, []schemas.Row{{8, 0, 0}, {12, 1, 1}})
	return &model.Model{Name: "visits", Variant: model.VariantFloat32, Schema: s,
		Statistics: must(schemas.NewStatistics(s, sums)), Network: must(model.MLP(3).Compile()),
		Params: []float32{1, 0, 0, 0}, Thresholds: model.Thresholds{Alert: .8}}
}

// recommender returns an untrained recommender of five items, which may have names.
func recommender(names ...string) *predict.Release {
	s := (&samples.Purchases{Items: make([]string, 5)}).Schema(2)
	s.LabelColumn().Categories = names
	spec := must(model.Head{}.Spec(model.DefaultArchitecture(s), s.Input(), 6, 6))
	m := &model.Model{Name: "next", Variant: model.VariantFloat32, Schema: s,
		Statistics: must(schemas.NewStatistics(s, []int64{5})), Network: must(spec.Compile())}
	m.Params = m.Network.Initial(1)
	return must(predict.Load(must(m.Encode())))
}

func TestFileOfTheExample(t *testing.T) {
	if !bytes.Equal(must(os.ReadFile("testdata/visits.safetensors")), must(visits().Encode())) {
		t.Error("the file is not the model that visits returns")
	}
}

// Each group writes the same value in several formats. Predictions must be equal within a group,
// and differ from those of the previous group.
func TestFormatsOfValues(t *testing.T) {
	type count uint8
	const id = 1234567890123456789
	for _, c := range []struct {
		release *predict.Release
		input   string
		groups  [][]any
	}{
		{must(predict.Load(must(visits().Encode()))), "pages", [][]any{
			{14.0, 14, int64(14), count(14), "14", json.Number("14")}, {nil, math.NaN(), ""}}},
		{recommender(), "history", [][]any{
			{"2 4", []int{2, 4}, []float64{1, 2, 4}, []any{json.Number("2"), 4}}, {nil, []int{}}}},
		{recommender("a", "b", "c", "1234567890123456789", "1234567890123456790"), "history", [][]any{
			{"a b", []string{"a", "b"}},
			{"1234567890123456789", int64(id), []int64{id}}, {"1234567890123456790", []uint64{id + 1}}}},
	} {
		var last predict.Answer
		for _, group := range c.groups {
			for i, v := range group {
				got, err := c.release.Predict(map[string]any{c.input: v}, predict.Options{})
				if err != nil || got.Warnings != nil || reflect.DeepEqual(got, last) != (i > 0) {
					t.Errorf("%s %#v: %v, %v after %v", c.input, v, got, err, last)
				}
				last = got
			}
		}
	}
}

func TestOtherTypesAreRefused(t *testing.T) {
	r := recommender()
	for want, v := range map[string]any{
		"the value has type float32": float32(1), "the value has " +
			"type []uint8": []byte("1"), "the value has type struct {}": struct{}{},
		"id 2: the value has type []int": []any{1, []int{2}},
	} {
		_, err := r.Predict(map[string]any{"history": v}, predict.Options{})
		if err == nil || !strings.HasPrefix(err.Error(), "input history: "+want) {
			t.Errorf("%v, want %s", err, want)
		}
	}
}

func TestOwnerWithoutHistory(t *testing.T) {
	got := must(recommender().Predict(map[string]any{"customer": 7}, predict.Options{Items: 3}))
	want := []string{"row 1: input customer: a model file does not contain customer histories; pass " +
		"the history as an input, or predict with a node"}
	if !slices.Equal(got.Warnings, want) || len(got.Outputs[0].Texts) != 3 {
		t.Errorf("%+v", got)
	}
}

func TestAnswerThatIsNoNumber(t *testing.T) {
	m := visits()
	m.Network = must(model.MLP(3, 2).Compile())
	m.Params = slices.Repeat([]float32{3e38}, m.Network.Size())
	m.Params[len(m.Params)-2] = -3e38 // makes the output infinity minus infinity, which is NaN
	r := must(predict.Load(must(m.Encode())))
	got, err := r.Predict(map[string]any{"pages": 32}, predict.Options{})
	if err == nil || !strings.Contains(err.Error(), "output probability is not a number") {
		t.Errorf("%v, %v", got, err)
	}
}

func TestLoadRefuses(t *testing.T) {
	m := visits()
	whole := must(m.Encode())
	bare := must((&model.Model{Network: m.Network, Params: m.Params}).Encode())
	for name, file := range map[string][]byte{
		"empty": nil, "cut": whole[:len(whole)-1], "no schema": bare,
	} {
		if _, err := predict.Load(file); !errors.Is(err, model.ErrFormat) {
			t.Errorf("%s: %v", name, err)
		}
	}
}

// An external trainer's model can be loaded if the trainer described its layers.
func TestModelOfATrainer(t *testing.T) {
	own, path := visits(), filepath.Join(t.TempDir(), "start.safetensors")
	tensors := must((&model.Model{Network: own.Network, Params: own.Params}).Encode())
	if err := os.WriteFile(path, tensors, 0o600); err != nil {
		t.Fatal(err)
	}
	m := must(model.Architecture{Model: path}.ReadExternal(model.Head{}, []int{3}, 1, nil))
	m.Name, m.Variant, m.Schema, m.Statistics = own.Name, own.Variant, own.Schema, own.Statistics
	m.External.Layers = nil
	if _, err := predict.Load(must(m.Encode())); !errors.Is(err, model.ErrExternal) {
		t.Errorf("without layers: %v", err)
	}
	m.External.Layers = model.MLP(3).Layers
	r := must(predict.Load(must(m.Encode())))
	got := must(r.Predict(map[string]any{"pages": 14}, predict.Options{}))
	if p := got.Outputs[0].Numbers[0]; math.Abs(p-model.Probability(2)) > 1e-4 {
		t.Errorf("probability %v, want that of the logit 2", p)
	}
}

// Keep the imports small, because a web page has to download everything that this package imports.
func TestImportsNoReadersAndNoDataSets(t *testing.T) {
	cmd := exec.Command("go", "list", "-deps", "-f", "{{.ImportPath}}", ".")
	cmd.Env, cmd.Stderr = append(os.Environ(), "GOOS=js", "GOARCH=wasm"), os.Stderr
	paths := strings.Fields(string(must(cmd.Output())))
	if !slices.Contains(paths, "choir.example/model/task") {
		t.Fatalf("go list printed %v", paths)
	}
	// Predict accepts PNG and JPEG files, so it needs their decoders. Text encoders need uniseg.
	needed := []string{"image", "image/color", "image/internal/imageutil", "image/jpeg",
		"image/png", "compress/flate", "compress/zlib", "github.com/rivo/uniseg"}
	for _, path := range paths {
		if slices.Contains(needed, path) {
			continue
		}
		for _, banned := range []string{"choir.example/model/data", "embed", "encoding/csv", "archive",
			"compress", "image", "net", "os/exec", "golang.org/x/text/encoding/unicode",
			"encoding/xml", "github.com"} {
			if path == banned || strings.HasPrefix(path, banned+"/") {
				t.Errorf("model/predict depends on %s", path)
			}
		}
	}
}
