package importer

import (
	"math"
	"slices"
	"testing"

	"choir.example/internal/data/schemas"
	"choir.example/internal/encoding/raw"
	"choir.example/internal/kernel"
	"choir.example/model/internal/nn"
)

// The first graph contains BatchNorm, which mixes the rows of a batch in PyTorch. After import, it
// must not mix them.
func TestNoRowChangesAnothersGradient(t *testing.T) {
	for _, name := range []string{"networks/blocks-legacy", "shops/dlrm-legacy", "shops/towers-dynamo",
		"shops/history-dynamo"} {
		t.Run(name, func(t *testing.T) { checkRowsStayApart(t, "testdata/"+name+".onnx") })
	}
}

func checkRowsStayApart(t *testing.T, path string) {
	g, file := readGraph(t, path)
	r, err := Import(g, file.Input)
	if err != nil {
		t.Fatal(err)
	}
	n, _ := r.outputs()
	r.Spec.Loss = lossFor(n)
	net, err := r.Spec.Compile()
	if err != nil {
		t.Fatal(err)
	}
	sum := func(rows ...[]float32) (clipped []float32) {
		trainer, _ := nn.NewTrainer(net, 1)
		_, err := trainer.Train(t.Context(), r.Params, slices.Concat(rows...), make([]float32, len(rows)),
			nn.TrainConfig{Private: &nn.Private{Steps: 1, Clip: .1, Divisor: 1,
				Sample: func(n int) []int32 { return []int32{0, 1, 2}[:n] },
				Noise:  func(s []float32) { clipped = slices.Clone(s) }}})
		if err != nil {
			t.Fatal(err)
		}
		return clipped
	}
	rows := slices.Collect(slices.Chunk(raw.Floats(file.Rows), net.Inputs()))
	others, wild := sum(rows[0], rows[1]), slices.Clone(rows[0])
	kernel.Scale(wild, -1000)
	for _, row := range [][]float32{rows[1], wild, make([]float32, len(wild))} {
		off := sum(rows[0], row, rows[1])
		kernel.Axpy(off, -1, sum(row))
		kernel.Axpy(off, -1, others)
		if d, size := kernel.MaxAbs(off), kernel.MaxAbs(others); !(d < 1e-5*size) {
			t.Errorf("a row moves the others' gradient of %v by %v", size, d)
		}
	}
}

// The raw inputs differ in magnitude by a factor of a million, and so do the hidden
// pre-activations. After standardisation, the network gives the same predictions, and a small
// change to all trainable weights changes the predictions only slightly.
func TestStandardisedIsTheSameFunction(t *testing.T) {
	s, _ := (&schemas.Schema{Name: "s", Unit: "row", Label: "y", Columns: []schemas.Column{
		{Name: "share", Kind: schemas.Numeric, Max: .1}, {Name: "id", Kind: schemas.ID, Max: 3},
		{Name: "price", Kind: schemas.Numeric, Max: 1e5, LongTail: true},
		{Name: "member", Kind: schemas.Boolean}, {Name: "y", Kind: schemas.Boolean}}}).WithInputs(schemas.InputsRaw)
	rows := []schemas.Row{{.01, 1, 300, 0, 0}, {.05, 2, 9e4, 1, 1}, {.09, 3, 7000, 1, 0}}
	statistics, err := schemas.NewStatistics(s, schemas.Collect(s, rows))
	if err != nil {
		t.Fatal(err)
	}
	r := Result{Spec: nn.Spec{Input: []int{4}, Loss: "logistic", Layers: []nn.LayerSpec{
		{Name: "id", Kind: "embedding-bag", Rows: []int{4}, Dim: 2, Spans: [][]int{{1, 2}}},
		{Name: "plain", Kind: "select", From: []string{"input"}, Spans: [][]int{{0, 1}, {2, 4}}},
		{Kind: "concat", From: []string{"id", "plain"}}, {Kind: "dense", Units: 8, Activation: "relu"},
		{Kind: "dense", Units: 8}, {Kind: "activation", Activation: "gelu"}, {Kind: "dense", Units: 1}}}}
	net, err := r.Spec.Compile()
	if err != nil {
		t.Fatal(err)
	}
	r.Params = make([]float32, net.Size())
	net.Init(r.Params, 1)
	x, _ := statistics.Matrix(rows)
	want := predict(t, r, x)
	if r, err = r.standardised(statistics); err != nil {
		t.Fatal(err)
	}
	got := predict(t, r, x)
	if d := distance(got, want); !(d < 1e-5) {
		t.Errorf("answers %v, want %v", got, want)
	}
	net, _ = r.Spec.Compile()
	for _, tensor := range net.Tensors() {
		for i := 0; i < tensor.Len() && !tensor.Frozen; i++ {
			r.Params[tensor.Offset+i] += .01
		}
	}
	for i, moved := range predict(t, r, x) {
		if math.Abs(moved-got[i]) > 1 {
			t.Errorf("row %d: the logit moves from %v to %v", i, got[i], moved)
		}
	}
}
