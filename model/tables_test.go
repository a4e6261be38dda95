package model

import (
	"bytes"
	"reflect"
	"slices"
	"strings"
	"testing"

	"choir.example/internal/data/schemas"
)

// Files store embedding tables row by row, with one scale per row in int8, and store recurrent
// weights output by output.
func TestRoundTripOfTables(t *testing.T) {
	for _, variant := range []string{"float32", "int8"} {
		m := ofIDs(t, 4, 5, 6)
		m.Variant = variant
		if variant == "int8" {
			var err error
			if m.Quantised, err = Quantise(m.Network, m.Params); err != nil {
				t.Fatal(err)
			}
			if table := m.Quantised[1]; len(table.Weights) != 10 || len(table.Scales) != 5 {
				t.Errorf("a table of 5 rows of 2 has %d weights and %d scales",
					len(table.Weights), len(table.Scales))
			}
			m.Params = nil
		}
		b := encode(t, m)
		again, err := Decode(b)
		if err != nil {
			t.Fatalf("%s: %v", variant, err)
		}
		if !slices.Equal(again.Params, m.Params) || !reflect.DeepEqual(again.Quantised, m.Quantised) ||
			!slices.Equal(encode(t, again), b) {
			t.Errorf("%s: comes back as %+v", variant, again)
		}
	}
}

// ofIDs returns a model for three columns with ids up to 3, 4 and 5, whose tables have the given
// numbers of rows.
func ofIDs(t *testing.T, rows ...int) *Model {
	schema, err := schemas.ParseSchema([]byte(`{"name":"visits","columns":[{"name":"user","kind":"id","min":1,"max":3},` +
		`{"name":"item","kind":"id","min":1,"max":4},{"name":"shop","kind":"id","min":1,"max":5},{"name":"bought","kind":"boolean"}],"label":"bought","unit":"visit"}`))
	if err != nil {
		t.Fatal(err)
	}
	statistics, err := schemas.NewStatistics(schema,
		schemas.Collect(schema, []schemas.Row{{3, 1, 5, 0}}))
	if err != nil {
		t.Fatal(err)
	}
	network := compile(t, Spec{[]int{3}, []LayerSpec{
		{Kind: "embedding", Rows: rows, Dim: 2}, {Kind: "lstm", Units: 3}, {Kind: "dense", Units: 1},
	}, "logistic"})
	return &Model{Name: "small", Variant: "float32", Network: network, Schema: schema,
		Statistics: statistics, Params: network.Initial(1)}
}

// Encoding and decoding reject a model if its embedding tables lack a row for an id that the schema
// allows, or if it reads a number where the schema has an id.
func TestTablesFitTheSchema(t *testing.T) {
	for want, m := range map[string]*Model{
		"layer embedding1 has 5 rows for column shop; expected " +
			"at least 6": ofIDs(t, 4, 5, 5),
		"layer embedding1 has 3 rows for column user; expected " +
			"at least 4": ofIDs(t, 3, 9, 9),
		"layer embedding1 reads ids from column age, but the column is of kind numeric and " +
			"holds no ids": {},
		"layer embedding-bag1 has 4 rows for column item; expected " +
			"at least 5": ofIDs(t, 4, 5, 6),
	} {
		switch {
		case m.Network == nil:
			n := ofIDs(t, 99, 99, 99).Network
			*m = *small(t, "float32")
			m.Network, m.Params = n, n.Initial(1)
		case strings.Contains(want, "bag"):
			m.Network = compile(t,
				Spec{[]int{3}, []LayerSpec{{Kind: "embedding-bag", Rows: []int{4}, Dim: 2},
					{Kind: "dense", Units: 1}}, "logistic"})
			m.Params = m.Network.Initial(1)
		}
		if _, err := m.Encode(); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("error %v, want %q", err, want)
		}
	}
	b := encode(t, ofIDs(t, 4, 5, 6))
	narrow := bytes.Replace(b, []byte(`\"max\":5`), []byte(`\"max\":7`), 1)
	if _, err := Decode(narrow); bytes.Equal(narrow, b) || err == nil ||
		!strings.Contains(err.Error(), "layer embedding1 has 6 rows for column shop; expected "+
			"at least 8") {
		t.Errorf("a file whose schema takes more ids: %v", err)
	}
}
