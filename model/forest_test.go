package model

import (
	"bytes"
	"encoding/json"
	"errors"
	"math"
	"os"
	"slices"
	"testing"

	"choir.example/internal/data/schemas"
	"choir.example/internal/encoding/raw"
	"choir.example/internal/testutil/tier"
)

var cities = []string{"ulm", "bonn", "jena", "kiel"}

// classicCase names a test graph from package classic and gives its label. For each output of the
// model, predictions holds the index of the matching onnxruntime output.
type classicCase struct {
	graph       string
	label       schemas.Column
	predictions []int
}

func classicCases() []classicCase {
	category := func(names ...string) schemas.Column {
		return schemas.Column{Kind: schemas.Category, Categories: names}
	}
	number := schemas.Column{Kind: schemas.Numeric, Min: -100, Max: 100}
	return []classicCase{
		{"xgboost-two", schemas.Column{Kind: schemas.Boolean}, []int{1}},
		{"forest-two", category("no", "yes"), []int{0, 1}},
		{"columns-forest", category("low", "mid", "high"), []int{1, 2, 0}},
		{"lightgbm-three", category("a", "b", "c"), []int{0, 1, 2}},
		{"hist-number", number, []int{0}},
		{"poisson-number", number, []int{0}},
		{"rate-number", number, []int{0}},
		{"logistic-words", category("low", "mid", "high"), []int{1, 2, 0}},
		{"columns-logistic", category("a", "b", "c"), []int{0, 1, 2}},
		{"sgd-three", category("a", "b", "c"), []int{0, 1, 2}},
		{"ridge-number", number, []int{0}},
		{"counts-number", number, []int{0}},
		{"gaps-perceptron-two", schemas.Column{Kind: schemas.Boolean}, []int{1}},
		{"calibrated-forest-two", category("no", "yes"), []int{0, 1}},
		{"calibrated-linear-two", schemas.Column{Kind: schemas.Boolean}, []int{1}},
	}
}

// load returns the imported model, its rows, and onnxruntime's predictions.
func (c classicCase) load(t *testing.T) (m *Model, rows []schemas.Row, predictions [][]float64) {
	t.Helper()
	var sample struct {
		Rows    [][]*float64
		Answers [][]float64
	}
	file, err := os.ReadFile("internal/classic/testdata/" + c.graph + ".onnx")
	text, _ := os.ReadFile("internal/classic/testdata/" + c.graph + ".json")
	if err := errors.Join(err, json.Unmarshal(text, &sample)); err != nil {
		t.Fatal(err)
	}
	s := &schemas.Schema{Name: "classic", Label: "y", Unit: "row"}
	for _, name := range []string{"x0", "x1", "x2"} {
		s.Columns = append(s.Columns, schemas.Column{Name: name, Kind: schemas.Numeric, Min: -20,
			Max: 20})
	}
	c.label.Name = "y"
	s.Columns = append(s.Columns, schemas.Column{Name: "x3", Kind: schemas.Category,
		Categories: cities},
		c.label)
	for i, values := range sample.Rows {
		row := schemas.Row{math.NaN(), math.NaN(), math.NaN(), math.NaN(), float64(i % 2)}
		for k, v := range values {
			if v != nil {
				row[k] = *v
			}
		}
		rows = append(rows, row)
	}
	if m, err = ImportONNX(file, ONNXSource{Schema: s, Rows: rows}); err == nil {
		m, err = Decode(encode(t, m))
	}
	if err != nil {
		t.Fatalf("%s: %v", c.graph, err)
	}
	return m, rows, sample.Answers
}

// predictionsOf returns a model's predicted probabilities or values.
func predictionsOf(m *Model, rows []schemas.Row) []float32 {
	x, _ := m.Statistics.Matrix(rows)
	out := make([]float32, len(rows)*m.Network.Outputs())
	m.Predictor().Predict(x, out)
	m.Network.Soften(out)
	if m.Schema.LabelColumn().Kind == schemas.Numeric {
		shift, scale := m.Statistics.TargetScale()
		for i, z := range out {
			out[i] = float32(float64(z)*scale + shift)
		}
	}
	return out
}

func TestForestsAndLinearModelsFitTheirLabels(t *testing.T) {
	for _, c := range classicCases() {
		m, rows, predictions := c.load(t)
		var want []float64
		for _, row := range predictions {
			for _, at := range c.predictions {
				want = append(want, row[at])
			}
		}
		if off := distance(want, predictionsOf(m, rows)); !(off <= 1e-4) {
			t.Errorf("%s: off by %v", c.graph, off)
		}
		checkComesBack(t, c.graph, exportOf(t, m), m)
	}
}

func TestONNXOfForests(t *testing.T) {
	tier.Programs.Require(t)
	var runs []onnxRun
	var wants [][]float32
	for _, c := range classicCases() {
		m, rows, _ := c.load(t)
		feeds, names := map[string]onnxFeed{}, make([]any, len(rows))
		for k, column := range m.Schema.Columns[:3] {
			var x []float32
			for _, row := range rows {
				x = append(x, float32(row[k]))
			}
			feeds[column.Name] = floatFeed(x, len(rows), 1)
		}
		for i, row := range rows {
			names[i] = ""
			if !math.IsNaN(row[3]) {
				names[i] = cities[int(row[3])]
			}
		}
		feeds["x3"] = onnxFeed{"string", []int{len(rows), 1}, names}
		runs = append(runs, newRun(t, exportOf(t, m), nil, feeds))
		wants = append(wants, predictionsOf(m, rows))
	}
	for i, ran := range runONNX(t, runs) {
		got := slices.Concat(ran.Outputs["probability"].Data, ran.Outputs["value"].Data)
		if ran.Error != "" || !(distance(got, wants[i]) <= onnxFloatTolerance) {
			t.Errorf("%s: %s, %v, want %v", classicCases()[i].graph, ran.Error, got, wants[i])
		}
	}
}

func TestDamagedForestsAreRefused(t *testing.T) {
	m, rows, _ := classicCases()[0].load(t)
	file, children := encode(t, m), m.Network.Tensors()[2]
	place := m.Params[children.Offset:][:children.Len()]
	at := bytes.Index(file, raw.Bytes(place))
	place[1] = -1 // point a child back to the root, creating a cycle
	copy(file[at:], raw.Bytes(place))
	if _, err := Decode(file); !errors.Is(err, ErrFormat) {
		t.Errorf("Decode: %v", err)
	}
	if _, err := m.Encode(); err == nil {
		t.Error("Encode took a cycle")
	}
	if _, err := m.Network.ONNX(m.Params); err == nil {
		t.Error("ONNX took a cycle")
	}
	if p := predictionsOf(m, rows)[0]; p == p {
		t.Errorf("it predicts %v, want NaN", p)
	}
}
