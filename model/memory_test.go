package model_test

import (
	"runtime"
	"testing"

	"choir.example/internal/data/schemas"
	"choir.example/internal/testutil/tier"
	"choir.example/model"
)

func liveBytes() int64 {
	var m runtime.MemStats
	// A sync.Pool keeps the predictors of earlier tests alive through one collection.
	runtime.GC()
	runtime.GC()
	runtime.ReadMemStats(&m)
	return int64(m.HeapAlloc)
}

// The estimate is at least the heap that a model and its predictor retain, and at most twice that.
// The margin allows for processors without vector instructions, which do not copy the weights.
func TestMemoryOfIsCloseToTheHeap(t *testing.T) {
	tier.Long.Require(t)
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	schema, err := schemas.ParseSchema([]byte(`{"name":"toy","unit":"row","label":"y","columns":[
		{"name":"x","kind":"numeric","min":0,"max":1},{"name":"y","kind":"boolean","required":true}]}`))
	check(err)
	whole := model.Model{Name: "toy", Variant: model.VariantFloat32, Schema: schema}
	sums := schemas.Collect(schema, []schemas.Row{{0, 0}, {1, 1}})
	whole.Statistics, err = schemas.NewStatistics(schema, sums)
	check(err)
	whole.Network, err = model.MLP(schema.Features(), 1500, 1500).Compile()
	check(err)
	whole.Params = whole.Network.Initial(1)
	small := whole
	small.Variant, small.Params = model.VariantInt8, nil
	small.Quantised, err = model.Quantise(whole.Network, whole.Params)
	check(err)
	for _, m := range []*model.Model{&whole, &small} {
		file, err := m.Encode()
		check(err)
		need, err := model.MemoryOf(file)
		check(err)
		before := liveBytes()
		read, err := model.Decode(file)
		check(err)
		p := read.Predictor()
		p.Predict(make([]float32, schema.Features()), make([]float32, read.Network.Outputs()))
		took, printed := liveBytes()-before, need.Model+need.Predictor+need.Workspace
		runtime.KeepAlive([]any{file, read, p, m})
		if took > printed || took < printed/2 {
			t.Errorf("%s takes %d bytes, and the estimate is %+v", m.Variant, took, need)
		}
	}
	if _, err := model.MemoryOf([]byte("no model")); err == nil {
		t.Error("an estimate for what is no model")
	}
}
