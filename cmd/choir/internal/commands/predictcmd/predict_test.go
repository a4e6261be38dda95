package predictcmd

import (
	"context"
	"strings"
	"testing"

	"choir.example/internal/data/schemas"
	"choir.example/internal/predict/scoring"
	"choir.example/model/task"
)

func TestTextOmitsTheScoresOfPadding(t *testing.T) {
	p := prediction{Outputs: []tensorView{{Name: "items", Data: []any{"tea", "jam", ""}},
		{Name: "scores", Data: []any{.5, 0., 0.}}}}
	var out strings.Builder
	p.print(&out, nil)
	if got := out.String(); got != "items tea jam\nscores 0.5 0\n" {
		t.Error(got)
	}
}

func TestEachShopGetsTheIdentifiersOfItsRows(t *testing.T) {
	var out strings.Builder
	s := &scorer{Model: scoring.Model{Schema: &schemas.Schema{}}}
	s.score = func(_ context.Context, b batch) (scoring.Predictions, error) {
		n := len(b.values)
		out.WriteString(strings.Join(b.ids["id"], "") + "|")
		return scoring.Predictions{Outputs: []task.Tensor{{Numbers: make([]float64, n)}},
			Logged: n, NoKey: 2 * n, NoOwner: 3 * n}, nil
	}
	s.router = &shopRouter{scorers: map[string]*scorer{"north": s, "south": s}}
	a, err := s.scoreBatch(t.Context(), batch{values: make([]schemas.Row, 3),
		nodes: []string{"north", "south", "north"}, ids: scoring.Identifiers{"id": {"a", "b", "c"}}})
	printLogCounts(&out, a, []schemas.Column{{Name: "id", Key: true}, {Name: "at"}})
	const want = "|ac|b|logged 3 predictions; 6 not logged for lack of a usable key (id); " +
		"9 not logged for lack of an owner or a stored key\n"
	if err != nil || out.String() != want {
		t.Errorf("%q, %v", &out, err)
	}
}
