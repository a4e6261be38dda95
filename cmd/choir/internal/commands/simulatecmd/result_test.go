package simulatecmd

import (
	"errors"
	"regexp"
	"strings"
	"testing"

	"choir.example/simulate"
	"choir.example/simulate/report"
)

func TestARunWithoutAccuracyShowsItsLossAndMetrics(t *testing.T) {
	r := &simulate.Result{Rounds: 2, LossOnly: true, Final: simulate.Measured{Loss: .5}}
	for i, loss := range []float64{.25, .5} {
		r.Series = append(r.Series,
			simulate.Measurement{Round: i + 1, Measured: simulate.Measured{Loss: loss}})
		r.Details = append(r.Details, simulate.RoundDetails{Round: i + 1,
			Metrics: map[string]float64{"dice": 1 - loss, "train.steps": 3}})
	}
	var out strings.Builder
	if err := printRun(&out, report.Run{Result: r}, ""); err != nil {
		t.Fatal(err)
	}
	want := regexp.MustCompile(`ROUND +LOSS +DICE\n1 +0.250 +0.750\n2 +0.500 +0.500\n\n` +
		`best round, chosen on the test set: 1, with loss 0.250 \(last round: 0.500\)`)
	if !want.MatchString(out.String()) {
		t.Error(out.String())
	}
	p := r.Point(r.Series[0])
	p.Details = &r.Details[0]
	if got := (roundFormatter{}).text(p); got != "loss 0.250, dice 0.750" {
		t.Errorf("progress: %q", got)
	}
}

func TestAnUnmeasuredRunShowsNoLoss(t *testing.T) {
	m := simulate.Measured{Unmeasured: true}
	r := &simulate.Result{Rounds: 1, LossOnly: true, Final: m,
		Series: []simulate.Measurement{{Round: 1, Measured: m}}}
	var out strings.Builder
	err := printRun(&out, report.Run{Result: r}, "")
	if err != nil || !strings.Contains(out.String(), "nothing was measured") {
		t.Error(out.String(), err)
	}
	out.Reset()
	err = printSetups(&out, report.New([]report.Run{{Result: r}}), nil)
	if err != nil || !regexp.MustCompile(` 1 +none +- `).MatchString(out.String()) {
		t.Error(out.String(), err)
	}
}

func TestAMissingLossIsNotShownAsZero(t *testing.T) {
	for _, accuracy := range []float64{0, .5} {
		m := simulate.Measured{Accuracy: accuracy, NoLoss: true}
		run := report.Run{Result: &simulate.Result{Rounds: 2, LossOnly: accuracy == 0, Final: m,
			Series: []simulate.Measurement{{Round: 1, Measured: m}, {Round: 2, Measured: m}}}}
		all := report.New([]report.Run{run})
		var out strings.Builder
		err := errors.Join(printRun(&out, run, ""), printSetups(&out, all, nil), all.WritePage(&out))
		if found := regexp.MustCompile(`.*(\b0\.000\b|NaN).*`).FindString(out.String()); err != nil ||
			found != "" {
			t.Error(found, err)
		}
	}
}
