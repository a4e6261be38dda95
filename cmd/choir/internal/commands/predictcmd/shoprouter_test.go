package predictcmd

import (
	"context"
	"strings"
	"testing"

	"choir.example/internal/data/schemas"
	"choir.example/internal/predict/scoring"
	"choir.example/model/task"
)

func TestANodeWithOtherInputsOrOutputsGetsNoRows(t *testing.T) {
	serving := func(label, output string) *scorer {
		s := &scorer{Model: scoring.Model{Version: 2, Schema: &schemas.Schema{Label: label}}}
		s.score = func(context.Context, batch) (scoring.Predictions, error) {
			return scoring.Predictions{Outputs: []task.Tensor{{Name: output}}}, nil
		}
		return s
	}
	floats := serving("sold", "value")
	floats.Spellings.Float = []string{"customer"}
	for name, other := range map[string]*scorer{
		"same":    serving("sold", "value"),
		"inputs":  serving("price", "value"),
		"ids":     floats,
		"outputs": serving("sold", "probability"),
	} {
		r, err := newShopRouter(t.Context(), "shop", serving("sold", "value"))
		if err != nil {
			t.Fatal(err)
		}
		connections := 0
		south := r.add(&route{node: "south", connect: func(context.Context) (*scorer, error) {
			connections++
			return other, nil
		}}, "South")
		for line := range 2 {
			to, err := r.choose(t.Context(), line, "South")
			refused := err != nil && strings.Contains(err.Error(), "--node south")
			if want := name == "same"; (to == south) != want || refused == want {
				t.Errorf("%s: route %+v, error %v", name, to, err)
			}
		}
		if connections != 1 {
			t.Errorf("%s: %d connections, want 1", name, connections)
		}
	}
}

func TestRefusedRowsKeepTheirPlaceAmongShops(t *testing.T) {
	shop := func(name string, refused map[int]string) *route {
		score := func(_ context.Context, b batch) (scoring.Predictions, error) {
			value := task.Tensor{Name: "value", Numbers: make([]float64, len(b.values))}
			return scoring.Predictions{Outputs: []task.Tensor{value}, Refused: refused}, nil
		}
		return &route{node: name, scorer: &scorer{score: score}}
	}
	north := shop("north", nil)
	south := shop("south", map[int]string{1: "too high"})
	r := &shopRouter{outputs: []task.Tensor{{Name: "value"}}}
	a, err := r.score(t.Context(),
		batch{routes: []*route{south, north, north, south}, values: make([]schemas.Row, 4)})
	if len(a.Refused) != 1 || a.Refused[3] != "node south: too high" || err != nil {
		t.Errorf("refused %v, %v; want only the last row", a.Refused, err)
	}
}
