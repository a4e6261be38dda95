package parity

import (
	"testing"

	"choir.example/internal/data/schemas"
	"choir.example/model"
)

func TestOutputsThatLookLikeProbabilities(t *testing.T) {
	s := &schemas.Schema{Name: "m", Unit: "row", Label: "y", Columns: []schemas.Column{
		{Name: "x", Kind: schemas.Boolean}, {Name: "y", Kind: schemas.Boolean}}}
	var rows []schemas.Row
	for i := range 40 {
		rows = append(rows, schemas.Row{float64(i % 2), 1})
	}
	stats, err := schemas.NewStatistics(s, schemas.Collect(s, rows))
	if err != nil {
		t.Fatal(err)
	}
	network, err := model.MLP(1).Compile()
	if err != nil {
		t.Fatal(err)
	}
	for weight, warned := range map[float32]bool{.8: true, 1.2: false, -.2: false} {
		m := &model.Model{Schema: s, Statistics: stats, Network: network, Params: []float32{weight, .1}}
		if warning := outputAssumption(m, rows); (warning != "") != warned {
			t.Errorf("the outputs .1 and %v give the warning %q", weight+.1, warning)
		}
	}
}
