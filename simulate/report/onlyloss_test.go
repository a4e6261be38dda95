package report

import (
	"math"
	"strings"
	"testing"

	"choir.example/simulate"
)

func TestTrainerWithoutAccuracyShowsItsLoss(t *testing.T) {
	m := simulate.Measured{Loss: .25}
	r := New([]Run{{Result: &simulate.Result{Rounds: 1, Final: m, LossOnly: true,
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

func TestUnmeasuredRunHasNoLoss(t *testing.T) {
	m := simulate.Measured{Unmeasured: true}
	r := Run{Result: &simulate.Result{Rounds: 1, Final: m, LossOnly: true,
		Series: []simulate.Measurement{{Round: 1, Measured: m}}}}
	s := New([]Run{r}).Setups[0]
	_, plotted := r.series("loss")
	const lossColumn = 6
	if cell := r.row(s, nil, nil)[lossColumn]; cell != "" || plotted != nil ||
		!math.IsNaN(s.Loss().Mean) || !math.IsNaN(s.Other("loss").Mean) {
		t.Errorf("cell %q, curve %v, means %v and %v", cell, plotted, s.Loss(), s.Other("loss"))
	}
}
