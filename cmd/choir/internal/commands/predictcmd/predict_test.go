package predictcmd

import (
	"context"
	"strings"
	"testing"

	"choir.example/internal/data/predictionlog"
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
	s := &scorer{Model: scoring.Model{Schema: &schemas.Schema{}, Logs: true}}
	s.score = func(_ context.Context, b batch) (scoring.Predictions, error) {
		n := len(b.values)
		out.WriteString(strings.Join(b.ids["id"], "") + "|")
		return scoring.Predictions{Outputs: []task.Tensor{{Numbers: make([]float64, n)}},
			Log: predictionlog.Counts{Logged: 1, NoKey: 2, NoOwner: 3}}, nil
	}
	north := &route{scorer: s, rows: 2}
	south := &route{scorer: s, rows: 1}
	s.router = &shopRouter{routes: []*route{north, south}}
	_, err := s.scoreBatch(t.Context(), batch{values: make([]schemas.Row, 3),
		routes: []*route{north, south, north}, ids: scoring.Identifiers{"id": {"a", "b", "c"}}})
	printLogCounts(&out, s.finishLog(t.Context()),
		[]schemas.Column{{Name: "id", Key: true}, {Name: "at"}})
	const want = "ac|b|||logged 2 predictions; 4 not logged for lack of a usable key (id); " +
		"6 not logged for lack of an owner or a stored key\n"
	if err != nil || out.String() != want {
		t.Errorf("%q, %v", &out, err)
	}
}

func TestAPercentageIsSentAsText(t *testing.T) {
	known := []tensorView{{Name: "discount", Datatype: "FP64"}}
	got, err := parseInputs(known, nil, []string{"discount=10%"})
	if err != nil || got[0].Datatype != "BYTES" || got[0].Data[0] != "10%" {
		t.Errorf("%+v, %v", got, err)
	}
}
