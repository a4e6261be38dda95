package model

import (
	"bytes"
	"math"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"

	"choir.example/internal/data/schemas"
	"choir.example/internal/encoding/safetensors"
	"choir.example/internal/testutil/tier"
)

// treesOf trains trees for a number of rounds on synthetic rows with the given kind of label, and
// returns the model and the rows. The label depends on a number, on whether that number is missing,
// and on a category with 70 shops.
func treesOf(t *testing.T, kind schemas.Kind, h Head, rounds int) (*Model, []schemas.Row) {
	t.Helper()
	shop, label := schemas.Column{Name: "shop", Kind: schemas.Category}, schemas.Column{Name: "y",
		Kind: kind}
	for i := range 70 {
		shop.Categories = append(shop.Categories, strconv.Itoa(i))
	}
	top := 1.0
	switch kind {
	case schemas.Category:
		label.Categories, top = shop.Categories[:6], 5
	case schemas.Numeric:
		label.Max, top = 9, 9
	}
	s, err := (&schemas.Schema{Name: "sales", Unit: "row", Label: "y", Columns: []schemas.Column{
		{Name: "user", Kind: schemas.ID, Min: 1, Max: 9000},
		{Name: "price", Kind: schemas.Numeric, Max: 1},
		shop, label}}).WithInputs(schemas.InputsBins)
	if err != nil {
		t.Fatal(err)
	}
	rng, rows := rand.New(rand.NewPCG(1, 1)), make([]schemas.Row, 600)
	for i := range rows {
		price := float64(rng.Float32())
		y := math.Round(top * (price + float64(i%70%3)/2) / 2)
		rows[i] = (schemas.Row{float64(1 + 9*i), price, float64(i % 70), y})
		if i%11 == 0 {
			rows[i][1], rows[i][3] = math.NaN(), top
		}
	}
	m := &Model{Name: "sales", Variant: VariantFloat32, Schema: s}
	if m.Statistics, err = schemas.NewStatistics(s, schemas.Collect(s, rows)); err != nil {
		t.Fatal(err)
	}
	spec, err := h.Spec(Architecture{Name: TreesName, Depth: 3}.For(s), s.Input(), s.Classes())
	if err != nil {
		t.Fatal(err)
	}
	m.Network = compile(t, spec)
	m.Params = m.Network.Initial(1)
	trainer, err := NewTrainer(m.Network, 1)
	x, y := m.Statistics.Matrix(rows)
	if err == nil && rounds > 0 {
		_, err = trainer.Train(t.Context(), m.Params, x, y, TrainConfig{Epochs: rounds})
	}
	if err != nil {
		t.Fatal(err)
	}
	return m, rows
}

func TestONNXOfTrees(t *testing.T) {
	tier.Programs.Require(t)
	var runs []onnxRun
	var wants [][]float32
	for _, c := range []struct {
		kind   schemas.Kind
		head   Head
		rounds int
	}{{schemas.Boolean, Head{}, 0}, {schemas.Boolean, Head{}, 20}, {schemas.Category, Head{}, 20},
		{schemas.Numeric, Head{}, 20}, {schemas.Numeric, Head{Quantiles: []float64{.1, .9}}, 20}} {
		m, rows := treesOf(t, c.kind, c.head, c.rounds)
		rows[1][2] = math.NaN()
		var users, prices []float32
		var shops []any
		for _, row := range rows {
			users, prices = append(users, float32(row[0])), append(prices, float32(row[1]))
			shops = append(shops, strconv.FormatFloat(row[2], 'f', 0, 64)) // "NaN" is an unknown category
		}
		file, err := m.ONNX()
		runs = append(runs, newRun(t, file, err, map[string]onnxFeed{"user": idFeed(users, len(rows), 1),
			"price": floatFeed(prices, len(rows), 1), "shop": {"string", []int{len(rows), 1}, shops}}))
		x, _ := m.Statistics.Matrix(rows)
		want := make([]float32, len(rows)*m.Network.Outputs())
		m.Predictor().Predict(x, want)
		wants = append(wants, want)
	}
	for i, ran := range runONNX(t, runs) {
		got := ran.Outputs["output"].Data
		if ran.Error != "" || len(got) != len(wants[i]) || distance(got, wants[i]) > onnxFloatTolerance {
			t.Errorf("case %d: %s, outputs %.3v, want %.3v", i, ran.Error, got, wants[i])
		}
	}
}

// A file stores only the trees that have been trained so far, and has exactly one encoding.
func TestFileOfTrees(t *testing.T) {
	m, _ := treesOf(t, schemas.Boolean, Head{}, 20)
	file, err := m.Encode()
	if err != nil || len(file) > 10_000 || 4*len(m.Params) < 100_000 {
		t.Fatalf("%d bytes for %d parameters, %v", len(file), len(m.Params), err)
	}
	if again, err := Decode(file); err != nil || !slices.Equal(again.Params, m.Params) {
		t.Fatalf("the file has other parameters, %v", err)
	}
	for _, more := range [][]byte{make([]byte, 4), bytes.Repeat([]byte{1}, 4*len(m.Params))} {
		f, _ := safetensors.Read(file)
		leaves := &f.Tensors[0]
		leaves.Body = slices.Concat(leaves.Body, more)
		leaves.Shape = []int{len(leaves.Body) / 4}
		longer, _ := safetensors.Encode(f.Metadata[safetensors.Key], f.Tensors)
		if _, err := Decode(longer); err == nil || !strings.Contains(err.Error(), "trees.leaves") {
			t.Errorf("%d more bytes of leaves: %v", len(more), err)
		}
	}
}

// A trainer detects that its examples were modified in place.
func TestTreesForgetOtherExamples(t *testing.T) {
	m, rows := treesOf(t, schemas.Boolean, Head{}, 0)
	x, y := m.Statistics.Matrix(rows)
	train := func(trainer *Trainer) []float32 {
		params := m.Network.Initial(1)
		if _, err := trainer.Train(t.Context(), params, x, y, TrainConfig{Epochs: 3}); err != nil {
			t.Fatal(err)
		}
		return params
	}
	used, _ := NewTrainer(m.Network, 1)
	fresh, _ := NewTrainer(m.Network, 1)
	train(used)
	y[0] = 1 - y[0]
	if !slices.Equal(train(used), train(fresh)) {
		t.Error("the trainer learnt from the earlier labels")
	}
}

func TestTreesRefuse(t *testing.T) {
	m, _ := treesOf(t, schemas.Boolean, Head{}, 0)
	for want, a := range map[string]Architecture{
		"architecture: depth is 9; expected 1 to 8":           {Name: TreesName, Depth: 9},
		"architecture: depth is -1; expected 1 to 8":          {Name: TreesName, Depth: -1},
		"architecture: trees is 1; expected 2 to 10000":       {Name: TreesName, Trees: 1},
		"architecture: bins is 256; expected 2 to 255":        {Name: TreesName, Bins: 256},
		"architecture: rate is NaN; expected a value above 0": {Name: TreesName, Rate: math.NaN()},
		"hidden applies only to mlp":                          {Name: TreesName, Hidden: []int{3}},
		"omit loss":                                           {Name: TreesName, Loss: "hinge"},
		"depth, bins and rate require name: tree":             {Name: "mlp", Depth: 3},
		"use architecture: {name: trees}":                     {Layers: []LayerSpec{{Kind: TreesName}}},
	} {
		_, err := a.For(m.Schema).Spec(m.Schema.Input(), 1)
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%v, want %s", err, want)
		}
	}
	if _, err := (Architecture{Name: TreesName}).For(nil).Spec([]int{4}, 1); err == nil ||
		!strings.Contains(err.Error(), "tabular data with a schema") {
		t.Errorf("without a schema: %v", err)
	}
}
