package fedtest

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"choir.example/model"
	"choir.example/node/internal/nodetest"
	"choir.example/node/internal/storetest"
	"choir.example/node/store"
)

// Quantised returns an int8 model for the toy schema.
func Quantised(t testing.TB) *model.Model {
	m := nodetest.Model(t, "toy", 1)
	m.Params, m.Variant = nil, "int8"
	for _, d := range [][2]int{{6, 4}, {4, 1}} {
		w := model.Int8Tensor{Weights: make([]int8, d[0]*d[1]), Scales: make([]float32, d[1])}
		for i := range w.Weights {
			w.Weights[i] = int8(i*37%101 - 50)
		}
		for i := range w.Scales {
			w.Scales[i] = 0.01
		}
		m.Quantised = append(m.Quantised, w, model.Int8Tensor{Floats: make([]float32, d[1])})
	}
	return m
}

// Members returns CSV text with n rows. In each row, the label has the same value as the "member"
// column.
func Members(n int) string {
	var b strings.Builder
	b.WriteString(nodetest.Header)
	for i := range n {
		fmt.Fprintf(&b, "%d,%d,red,%v,%v\n", 20+i%50, i, i%3 == 0, i%3 == 0)
	}
	return b.String()
}

// GoodAndBadModel returns a model that is trained on the rows from Members, and a copy that
// predicts the opposite label.
func GoodAndBadModel(t *testing.T) (good, bad *model.Model) {
	t.Helper()
	s := storetest.New(t, t.TempDir(), 0)
	storetest.Import(t, s, store.Train, Members(300))
	rows, err := s.Rows(store.Train)
	if err != nil {
		t.Fatal(err)
	}
	good = nodetest.Model(t, "toy", 1)
	trainer, err := model.NewTrainer(good.Network, 10)
	if err != nil {
		t.Fatal(err)
	}
	x, y := good.Statistics.Matrix(rows)
	if _, err := trainer.Train(t.Context(), good.Params, x, y,
		model.TrainConfig{Epochs: 20, Rate: .1}); err != nil {
		t.Fatal(err)
	}
	bad = nodetest.Model(t, "toy", 1)
	copy(bad.Params, good.Params)
	for i := range 5 { // negate the output layer's weights and bias
		bad.Params[len(bad.Params)-1-i] *= -1
	}
	return good, bad
}

// Customers creates a table with one row per customer. Row i belongs to customer i+1, and its age
// in hours is hours[i].
func Customers(t *testing.T, tables *store.Tables, hours ...time.Duration) *store.Store {
	t.Helper()
	table, err := tables.SetSchema("", nodetest.ParseSchema(t, `{"name":"c","unit":"row",
		"label":"y",
		"columns":[{"name":"who","kind":"id","owner":true,"min":1,"max":9},{"name":"at","kind":"time"},
		{"name":"n","kind":"boolean"},{"name":"y","kind":"boolean"}]}`))
	if err != nil {
		t.Fatal(err)
	}
	csv := "who,at,n,y\n"
	for i, age := range hours {
		csv += fmt.Sprintf("%d,%d,1,1\n", i+1, time.Now().Add(-age*time.Hour).Unix())
	}
	storetest.Import(t, table, store.Train, csv)
	return table
}
