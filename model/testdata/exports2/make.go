//go:build ignore

// This program wrote the files beside it. Run it in a checkout of commit eccf927 (version 2), with
// this folder as its argument.
package main

import (
	"fmt"
	"os"
	"path/filepath"

	"choir.example/model"
	"choir.example/model/data"
)

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func write(name, columns string, row data.Row, spec func(s *data.Schema) model.Spec) {
	s := must(data.ParseSchema(fmt.Appendf(nil, `{"name":%q,"label":"y","unit":"row",%s}`, name, columns)))
	other := append(data.Row{row[0] + 1}, row[1:]...)
	n := must(spec(s).Compile())
	m := &model.Model{Name: name, Variant: "float32", Network: n, Schema: s, Params: n.Initial(1),
		Statistics: must(data.NewStatistics(s, data.Collect(s, []data.Row{row, other})))}
	save := func(suffix string, file []byte) {
		must(0, os.WriteFile(filepath.Join(os.Args[1], name+suffix), file, 0o644))
	}
	save(".safetensors", must(m.Encode()))
	save(".onnx", must(m.ONNX()))
	m.Variant, m.Params, m.Quantised = "int8", nil, must(model.Quantise(n, m.Params))
	save("-int8.onnx", must(m.ONNX()))
}

func main() {
	write("table", `"columns":[{"name":"a","kind":"numeric","max":50,"longTail":true},
{"name":"b","kind":"category","categories":["x","y"]},{"name":"c","kind":"boolean"},
{"name":"y","kind":"numeric","max":9}]`, data.Row{3, 1, 0, 4}, func(s *data.Schema) model.Spec {
		return must(model.Head{Quantiles: []float64{.1, .9}}.Spec(
			model.Architecture{Name: "mlp", Hidden: []int{3}}, s.Input(), 3))
	})
	bag := func(rows, outputs int, loss string) model.Architecture {
		return model.Architecture{Loss: loss, Layers: []model.LayerSpec{
			{Kind: "embedding-bag", Rows: []int{rows}, Dim: 2}, {Kind: "dense", Units: outputs}}}
	}
	write("text", `"columns":[{"name":"t","kind":"text","length":2,"buckets":9,"words":1},
{"name":"y","kind":"boolean"}]`, data.Row{3, 1, 1}, func(s *data.Schema) model.Spec {
		return must(bag(10, 1, "logistic").Spec(s.Input(), 1))
	})
	write("shop", `"columns":[{"name":"h","kind":"sequence","length":2,"max":3,"of":"y","by":"u"},
{"name":"u","kind":"id","max":9,"owner":true,"required":true},
{"name":"at","kind":"time","required":true},{"name":"y","kind":"id","min":1,"max":3}]`,
		data.Row{1, 2, 5, 1e9, 3}, func(s *data.Schema) model.Spec {
			return must(model.Head{Recommend: "both"}.Spec(bag(4, 4, "softmax"), s.Input(), 4))
		})
	pixels := ""
	for i := range 9 {
		pixels += fmt.Sprintf(`{"name":"p%d","kind":"numeric","max":255},`, i)
	}
	write("image", `"image":[3,3,1],"columns":[`+pixels+
		`{"name":"y","kind":"category","categories":["a","b","c"]}]`,
		data.Row{1, 20, 30, 40, 250, 60, 70, 80, 9, 1}, func(s *data.Schema) model.Spec {
			return model.Spec{Input: s.Input(), Loss: "softmax", Layers: []model.LayerSpec{
				{Kind: "conv", Filters: 2, Kernel: 3, Padding: 1, Activation: "relu"},
				{Kind: "conv", Filters: 3, Kernel: 2}, {Kind: "flatten"}, {Kind: "dense", Units: 3}}}
		})
}
