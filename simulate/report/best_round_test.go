package report

import (
	"math"
	"testing"
)

// Each seed has its own best round, so the mean of the best values exceeds every round's mean.
func TestTablesHaveTheBestRoundBesideTheLast(t *testing.T) {
	x := two(.1, 1)
	checkContains(t, outputs(t, run(x, 0, .9, .5, .6), run(x, 1, .3, .7, .6)),
		"| accuracy | loss | best accuracy |",
		"| 0.6000 ± 0.0000 | 0.4000 ± 0.0000 | 0.8000 ± 0.1414 |",
		",best.accuracy,best.round\n", ",0.9,1\n", ",0.7,2\n",
		"<th>loss</th><th>best accuracy</th><th>best round</th>", "chosen on the test set")
}

func TestASetupWithOnlyALossHasNoAccuracy(t *testing.T) {
	r := run(two(.1, 1), 0, .9, .5)
	r.Result.LossOnly = true
	if got := New([]Run{r}).Setups[0].Accuracy(); !math.IsNaN(got.Mean) {
		t.Errorf("accuracy %v", got)
	}
	checkContains(t, outputs(t, r), "| seeds | loss | best loss |", "| 0.5000 | 0.1000 |")
}
