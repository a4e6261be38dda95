package compress_test

import (
	"math"
	"math/rand/v2"
	"testing"

	"choir.example/internal/data/schemas"
	"choir.example/model"
	"choir.example/model/compress"
)

// rawModel returns a network with three raw inputs (an income, a share and a region), and rows for
// it. The input scaling is folded into the weights of the first layer. The region is read through a
// select layer.
func rawModel(t *testing.T) (*model.Model, []schemas.Row) {
	t.Helper()
	s, err := (&schemas.Schema{Name: "s", Unit: "row", Label: "y", Columns: []schemas.Column{
		{Name: "income", Kind: schemas.Numeric, Max: 200_000}, {Name: "y", Kind: schemas.Boolean},
		{Name: "share", Kind: schemas.Numeric, Max: .01},
		{Name: "region", Kind: schemas.Category, Categories: []string{"a", "b", "c"}},
	}}).WithInputs(schemas.InputsRaw)
	if err != nil {
		t.Fatal(err)
	}
	rng, rows := rand.New(rand.NewPCG(1, 2)), make([]schemas.Row, 500)
	for i := range rows {
		rows[i] = schemas.Row{200_000 * rng.Float64(), float64(i % 2), .01 * rng.Float64(),
			float64(i % 3)}
	}
	m := &model.Model{Name: "s", Variant: model.VariantFloat32, Schema: s}
	if m.Statistics, err = schemas.NewStatistics(s, schemas.Collect(s, rows)); err != nil {
		t.Fatal(err)
	}
	m.Network, err = model.Spec{Input: []int{3}, Loss: "logistic", Layers: []model.LayerSpec{
		{Kind: "dense", Units: 2, Activation: "tanh"},
		{Kind: "select", From: []string{"input"}, Spans: [][]int{{0, 1}, {2, 3}}},
		{Kind: "concat", From: []string{"dense1", "select2"}}, {Kind: "dense", Units: 1}}}.Compile()
	if err != nil {
		t.Fatal(err)
	}
	m.Params = []float32{2e-5, 1e-9, 1, 400, .001, .002, -2, -2, 2, 2, 1e-5, .5, -1.5}
	return m, rows
}

// distance returns the root mean square of the difference between two models' outputs.
func distance(a, b *model.Model, rows []schemas.Row) float64 {
	outputs := func(m *model.Model) []float32 {
		x, out := m.Statistics.Matrix(rows)
		m.Predictor().Predict(x, out)
		return out
	}
	sum, other := 0.0, outputs(b)
	for i, v := range outputs(a) {
		sum += float64((v - other[i]) * (v - other[i]))
	}
	return math.Sqrt(sum / float64(len(rows)))
}

func TestRawInputsSurviveInt8AndPruning(t *testing.T) {
	m, rows := rawModel(t)
	naive := *m
	naive.Quantised, _ = model.Quantise(m.Network, m.Params)
	naive.Params = nil
	if distance(m, &naive, rows) < 1 {
		t.Fatal("plain rounding does no harm here, so the test shows nothing")
	}
	for name, make := range map[string]func() (*model.Model, error){
		"int8":   func() (*model.Model, error) { return compress.Int8(m) },
		"pruned": func() (*model.Model, error) { return compress.Prune(m, .4, nil) },
	} {
		small, err := make()
		if err != nil {
			t.Fatal(err)
		}
		file, err := small.Encode()
		if err == nil {
			small, err = model.Decode(file)
		}
		if err != nil {
			t.Fatal(err)
		}
		if d := distance(m, small, rows); !(d < .05) {
			t.Errorf("%s is %v from the model", name, d)
		}
	}
}

func TestStudentOfRawInputsHasStandardOnes(t *testing.T) {
	m, rows := rawModel(t)
	student, err := compress.Distil(t.Context(), m, compress.DistilConfig{Hidden: 16, Rows: 4000,
		Epochs: 10, Batch: 32, Rate: .01, Temperature: 2, Optimiser: model.Optimiser{Kind: "adam"}})
	if err != nil {
		t.Fatal(err)
	}
	if _, err := student.Encode(); err != nil || student.Schema.Inputs() != schemas.InputsStandard {
		t.Errorf("inputs %s: %v", student.Schema.Inputs(), err)
	}
	if d := distance(m, student, rows); !(d < .3) {
		t.Errorf("the student is %v from its teacher", d)
	}
}

// A model with standard inputs predicts the logarithm of a long-tailed label, and a model with raw
// inputs does not. The student must still predict the same values as its teacher.
func TestStudentOfALongTailGivesTheSameNumbers(t *testing.T) {
	s, _ := (&schemas.Schema{Name: "s", Unit: "row", Label: "y", Columns: []schemas.Column{
		{Name: "x", Kind: schemas.Numeric, Max: 100},
		{Name: "y", Kind: schemas.Numeric, Max: 2000, LongTail: true}}}).WithInputs(schemas.InputsRaw)
	rows := []schemas.Row{{20, 300}, {40, 500}, {60, 700}, {80, 900}}
	m := &model.Model{Name: "s", Variant: model.VariantFloat32, Schema: s}
	m.Statistics, _ = schemas.NewStatistics(s, schemas.Collect(s, rows))
	m.Network, _ = model.Spec{Input: []int{1}, Loss: "squared",
		Layers: []model.LayerSpec{{Kind: "dense", Units: 1}}}.Compile()
	shift, scale := m.Statistics.TargetScale()
	m.Params = []float32{float32(10 / scale), float32((100 - shift) / scale)}
	student, err := compress.Distil(t.Context(), m, compress.DistilConfig{Hidden: 16, Rows: 2000,
		Epochs: 10, Batch: 32, Rate: .01, Temperature: 1, Optimiser: model.Optimiser{Kind: "adam"}})
	if err != nil {
		t.Fatal(err)
	}
	x, out := student.Statistics.Matrix(rows)
	student.Predictor().Predict(x, out)
	for i, row := range rows {
		if got := student.Statistics.Value(out[i]); math.Abs(got-row[1]) > 25 {
			t.Errorf("the student says %v, want %v", got, row[1])
		}
	}
}

// Folding in a batch norm can make one layer's weights small and the next layer's large. Pruning
// must not destroy the layer with the small weights.
func TestPruningSparesAScaledLayer(t *testing.T) {
	n, err := model.Spec{Input: []int{4, 4, 1}, Loss: "squared", Layers: []model.LayerSpec{
		{Kind: "conv", Filters: 4, Kernel: 3, Padding: 1, Activation: "relu"},
		{Kind: "flatten"}, {Kind: "dense", Units: 2}}}.Compile()
	if err != nil {
		t.Fatal(err)
	}
	m := &model.Model{Network: n, Params: n.Initial(1)}
	for i := range m.Params {
		m.Params[i] *= 100
		if i < n.Layers()[0].Parameters {
			m.Params[i] /= 10_000
		}
	}
	rng, x := rand.New(rand.NewPCG(1, 2)), make([]float32, 50*16)
	for i := range x {
		x[i] = rng.Float32()
	}
	small, err := compress.Prune(m, .3, x)
	if err != nil {
		t.Fatal(err)
	}
	want, got := make([]float32, 100), make([]float32, 100)
	m.Predictor().Predict(x, want)
	small.Predictor().Predict(x, got)
	var changes, spread float32
	for i := range 98 { // there are two outputs per row, so i+2 is the same output of the next row
		changes += (got[i] - want[i]) * (got[i] - want[i])
		spread += (want[i+2] - want[i]) * (want[i+2] - want[i]) / 2
	}
	if changes > spread/5 {
		t.Errorf("outputs change by %v, and vary by %v", changes, spread)
	}
}
