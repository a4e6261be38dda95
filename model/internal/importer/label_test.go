package importer

import (
	"math"
	"slices"
	"strings"
	"testing"

	"choir.example/internal/data/schemas"
	"choir.example/model/internal/families"
	"choir.example/model/internal/nn"
)

// giving returns a network whose outputs are 1, 4, 9 and so on for the input 1.
func giving(n int, activation string, classes ...string) Result {
	r := Result{Classes: classes, Params: make([]float32, 2*n), Spec: nn.Spec{Input: []int{1},
		Layers: []nn.LayerSpec{{Name: "fc", Kind: "dense", Units: n, Activation: activation}}}}
	for i := range n {
		r.Params[i], r.Params[n+i] = float32(i*i), float32(2*i+1)
	}
	return r
}

func labelStatistics(t *testing.T, label schemas.Column) *schemas.Statistics {
	t.Helper()
	label.Name = "y"
	s, _ := (&schemas.Schema{Name: "s", Unit: "row", Label: "y",
		Columns: []schemas.Column{{Name: "x", Kind: schemas.Numeric, Max: 1}, label}}).WithInputs(schemas.InputsRaw)
	statistics, err := schemas.NewStatistics(s,
		schemas.Collect(s, []schemas.Row{{0, 0}, {1, 1}, {1, 1}}))
	if err != nil {
		t.Fatal(err)
	}
	return statistics
}

func predictionOf(t *testing.T, r Result) []float32 {
	t.Helper()
	c, err := families.Compile(r.Spec)
	if err != nil || c.Size != len(r.Params) {
		t.Fatalf("%d parameters for %+v: %v", len(r.Params), r.Spec, err)
	}
	out := make([]float32, c.Output[0])
	c.Predictor(r.Params).Predict([]float32{1}, out)
	return out
}

func TestOutputsFitTheLabel(t *testing.T) {
	boolean := schemas.Column{Kind: schemas.Boolean}
	category := func(names ...string) schemas.Column {
		return schemas.Column{Kind: schemas.Category, Categories: names}
	}
	id := schemas.Column{Kind: schemas.ID, Min: 1, Max: 2}
	named := schemas.Column{Kind: schemas.ID, Min: 1, Max: 2, Categories: []string{"tea", "milk"}}
	for i, c := range []struct {
		graph    Result
		label    schemas.Column
		positive string
		want     []float32
		refused  string
	}{
		{giving(1, ""), boolean, "", []float32{1}, ""},
		{giving(2, ""), boolean, "", []float32{3}, ""},
		{giving(2, "relu"), boolean, "", []float32{3}, ""},
		{giving(2, "", "yes", "no"), boolean, "", []float32{-3}, ""},
		{giving(1, "", "ham", "spam"), boolean, "ham", []float32{-1}, ""},
		{giving(1, "", "1", "2"), boolean, "2", []float32{1}, ""},
		{giving(3, ""), boolean, "", nil, "3 outputs; export the graph with 1 or 2"},
		{giving(1, ""), category("a", "b"), "", []float32{0, 1}, ""},
		{giving(1, "", "a", "b"), category("b", "a"), "", []float32{1, 0}, ""},
		{giving(3, "", "a", "b", "c"), category("c", "a", "b"), "", []float32{9, 1, 4}, ""},
		{giving(3, "", "0", "1", "2"), category("c", "a", "b"), "", []float32{1, 4, 9}, ""},
		{giving(3, "", "0", "1", "2"), category("2", "1", "0"), "", []float32{9, 4, 1}, ""},
		{giving(2, "relu", "a", "c"), category("a", "b", "c"), "", []float32{1, -100, 4}, ""},
		{giving(2, "", "a", "d"), category("a", "b"), "", nil,
			`classes "d", which are not in the schema`},
		{giving(2, ""), category("a", "b", "c"), "", nil, "2 outputs; expected 3"},
		{giving(3, ""), id, "", []float32{1, 4, 9}, ""},
		{giving(2, ""), id, "", []float32{-100, 1, 4}, ""},
		{giving(2, "", "milk", "tea"), named, "", []float32{-100, 4, 1}, ""},
		{giving(5, ""), id, "", nil, "expected 3, one for each id"},
		{giving(2, ""), schemas.Column{Kind: schemas.Numeric, Max: 9}, "", nil,
			"2 outputs; export the graph with 1 output"},
		{giving(1, "", "a", "b"), schemas.Column{Kind: schemas.Numeric, Max: 9}, "", nil, "classes"},
	} {
		r, err := c.graph.withLabel(labelStatistics(t, c.label), c.positive)
		switch {
		case c.refused != "" && err != nil && strings.Contains(err.Error(), c.refused):
		case c.refused != "" || err != nil:
			t.Errorf("case %d: %v, want %q", i, err, c.refused)
		case !slices.Equal(predictionOf(t, r), c.want):
			t.Errorf("case %d: %v, want %v", i, predictionOf(t, r), c.want)
		}
	}
}

func TestANumberKeepsItsUnit(t *testing.T) {
	for _, tail := range []bool{false, true} {
		statistics := labelStatistics(t, schemas.Column{Kind: schemas.Numeric, Max: 90, LongTail: tail})
		graph := giving(1, "")
		graph.Params[0] = 41
		r, err := graph.withLabel(statistics, "")
		if err != nil {
			t.Fatal(err)
		}
		out := predictionOf(t, r)[0]
		_, y := statistics.Matrix([]schemas.Row{{1, 42}})
		if got := statistics.Value(out); math.Abs(got-42) > 1e-3 || math.Abs(float64(y[0]/out-1)) > 1e-5 {
			t.Errorf("long tail %v: the answer is %v; output %v for target %v", tail, got, out, y[0])
		}
	}
}
