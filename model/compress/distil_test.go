package compress

import (
	"bytes"
	"math/rand/v2"
	"strings"
	"testing"

	"choir.example/internal/data/datasets"
	"choir.example/internal/data/samples"
	"choir.example/internal/testutil/tier"
	"choir.example/model"
)

// months returns the built-in data with the month of a visit as label, and a trained perceptron
// that predicts it.
func months(t *testing.T) (teacher *model.Model, held datasets.Set) {
	t.Helper()
	schema, rows, _, err := samples.Shoppers()
	if err != nil {
		t.Fatal(err)
	}
	schema.Label = "Month"
	if err := schema.Validate(); err != nil {
		t.Fatal(err)
	}
	train, _, held, st, err := datasets.Split(schema, rows, 1).Sets(schema)
	if err != nil {
		t.Fatal(err)
	}
	network, err := model.Named("mlp", train.Input, train.Classes)
	if err != nil {
		t.Fatal(err)
	}
	teacher = &model.Model{Name: "m", Variant: "float32", Schema: schema, Statistics: st}
	if teacher.Network, err = network.Compile(); err != nil {
		t.Fatal(err)
	}
	teacher.Params = teacher.Network.Initial(1)
	trainer, err := model.NewTrainer(teacher.Network, 32)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := trainer.Train(t.Context(), teacher.Params, train.X, train.Y,
		model.TrainConfig{Epochs: 8, Rate: .05}); err != nil {
		t.Fatal(err)
	}
	return teacher, held
}

// A student of any architecture learns every class from its teacher.
func TestDistilClasses(t *testing.T) {
	tier.Long.Require(t)
	teacher, held := months(t)
	want := accuracy(t, teacher, held)
	for name, a := range map[string]model.Architecture{
		"usual": {}, "logistic": {Name: "logistic"}, "svm": {Name: "svm"},
		"mlp": {Name: "mlp", Hidden: []int{20, 10}},
		"layers": {Loss: "softmax", Layers: []model.LayerSpec{
			{Kind: "dense", Units: 20, Activation: "tanh"}, {Kind: "layernorm"},
			{Kind: "dense", Units: held.Classes}}},
		"no last weights": {Loss: "softmax", Layers: []model.LayerSpec{
			{Kind: "dense", Units: held.Classes}, {Kind: "layernorm"}}},
	} {
		cfg := DistilConfig{Hidden: 50, Rows: 20_000, Epochs: 5, Batch: 32, Rate: .1, Temperature: 2}
		if name != "usual" {
			cfg.Student = architecture(t, a, held)
		}
		student := distilled(t, teacher, cfg)
		if got := accuracy(t, student, held); got < want-.06 || want < .4 {
			t.Errorf("%s: accuracy %.3f, the teacher's is %.3f", name, got, want)
		}
		if got := student.Network.Spec().Loss; got != "softmax" {
			t.Errorf("%s: loss %s", name, got)
		}
	}
}

func architecture(t *testing.T, a model.Architecture, of datasets.Set) *model.Spec {
	t.Helper()
	spec, err := a.Spec(of.Input, of.Classes)
	if err != nil {
		t.Fatal(err)
	}
	return &spec
}

func accuracy(t *testing.T, m *model.Model, of datasets.Set) float64 {
	t.Helper()
	out := make([]float32, of.Len()*of.Classes)
	m.Predictor().Predict(of.X, out)
	a, err := model.Accuracy(out, of.Classes, of.Y)
	if err != nil {
		t.Fatal(err)
	}
	return a
}

// Specifying the default architecture explicitly gives the same student as the default.
func TestDistilNamedArchitecture(t *testing.T) {
	teacher := random(t, defaults(t), []int{16}, 1)
	cfg := quick()
	want := encode(t, distilled(t, teacher, cfg))
	spec := model.MLP(teacher.Network.Inputs(), cfg.Hidden)
	cfg.Student, cfg.Hidden = &spec, 0
	if !bytes.Equal(encode(t, distilled(t, teacher, cfg)), want) {
		t.Error("another student")
	}
}

// Synthetic rows cannot be generated for a text model, so its student learns from rows that the
// caller supplies.
func TestDistilRowsOfIDs(t *testing.T) {
	network, err := model.Text(6, 50, 16, nil, 3).Compile()
	if err != nil {
		t.Fatal(err)
	}
	teacher := &model.Model{Name: "m", Variant: "float32", Network: network,
		Params: network.Initial(1)}
	rng := rand.New(rand.NewPCG(1, 1))
	x := make([]float32, 3000*6)
	for i := range x {
		x[i] = float32(1 + rng.IntN(49))
	}
	cfg := DistilConfig{Hidden: 4, Epochs: 10, Batch: 32, Rate: .01, Temperature: 1,
		Optimiser: model.Optimiser{Kind: "adam"}}
	if _, err := DistilRows(t.Context(), teacher, cfg, x); err == nil ||
		!strings.Contains(err.Error(), "reads ids") {
		t.Errorf("without an architecture: %v", err)
	}
	small := model.Text(6, 50, 4, nil, 3)
	cfg.Student = &small
	student, err := DistilRows(t.Context(), teacher, cfg, x)
	if err != nil {
		t.Fatal(err)
	}
	classes := make([]float32, 3000)
	out := make([]float32, 3*3000)
	teacher.Predictor().Predict(x, out)
	for i := range classes {
		for c := 1; c < 3; c++ {
			if out[3*i+c] > out[3*i+int(classes[i])] {
				classes[i] = float32(c)
			}
		}
	}
	if a := accuracy(t, student, datasets.Set{X: x, Y: classes, Input: []int{6}, Targets: 1,
		Classes: 3}); a < .9 {
		t.Errorf("teacher and student agree on %v of the rows", a)
	}
}

func TestDistilRefusesAnotherShape(t *testing.T) {
	teacher := random(t, defaults(t), []int{4}, 1)
	for want, spec := range map[string]model.Spec{
		"the student has input shape [3] and output shape [1]; expected [4] and [1]": model.MLP(3, 2),
		"layer dense1: units is 0": {Input: []int{4}, Layers: []model.LayerSpec{{Kind: "dense"}}},
	} {
		cfg := quick()
		cfg.Student = &spec
		if _, err := Distil(t.Context(), teacher, cfg); err == nil ||
			!strings.Contains(err.Error(), want) {
			t.Errorf("%v, want %s", err, want)
		}
	}
	if _, err := DistilRows(t.Context(), teacher, quick(), nil); err == nil {
		t.Error("a student learns from no rows")
	}
}
