package report

import (
	"strings"
	"testing"

	"choir.example/simulate"
)

func TestTrainerWithoutAccuracyShowsItsLoss(t *testing.T) {
	m := simulate.Measured{Loss: .25}
	r := New([]Run{{Result: &simulate.Result{Rounds: 1, Final: m, Decides: "loss",
		Figures: map[string]float64{"loss": m.Loss},
		Series:  []simulate.Measurement{{Round: 1, Measured: m}}}}})
	var page strings.Builder
	if err := r.WritePage(&page); err != nil {
		t.Fatal(err)
	}
	for text, want := range map[string]bool{"<th>loss</th>": true, "Learning curves": true,
		"<th>accuracy</th>": false, "<dt>accuracy</dt>": false} {
		if strings.Contains(page.String(), text) != want {
			t.Errorf("the page has %q: %v", text, !want)
		}
	}
	if n := len(r.Figures()); n != 1 {
		t.Errorf("%d charts, want only that of the loss", n)
	}
}
